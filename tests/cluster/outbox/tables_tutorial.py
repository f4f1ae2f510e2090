"""Runs docs/tables-tutorial.md as it is written, and docs/tenants.md with the table that it publishes.

The server is empty, and authenticates as Debian's does. Only `sudo` acts as its superuser.
"""
import os
import shutil
import tempfile

import pytest
from kit.harness import ROOT, Failed, check, wait_for
from kit.live import sign
from kit.machine import need_program
from kit.manual import blocks
from kit.manual_shell import Shell, shows, steps_of
from kit.node_library import need_library
from kit.outbox import AS_POSTGRES, PROGRAMS

PAGE = "docs/tables-tutorial.md"
SERVER = """export PATH=$PATH:{programs} PGHOST={dir}
sudo() {{ shift 2; (cd / && {as_postgres} "$@"); }}
sudo -u postgres initdb -D {dir}/data --auth-local peer --auth-host scram-sha-256 -E UTF8 --no-locale --no-sync
sudo -u postgres pg_ctl -D {dir}/data start -w -l {dir}/log.txt -o '-k {dir} -c fsync=off'
"""
# In place of npm, which needs the network.
PACKAGES = """PATH=$PATH:{node}; mkdir node_modules
ln -s {root}/tests/node_modules/* node_modules/; ln -s {root} node_modules/changeagent
"""


@pytest.fixture
def shell(sandbox):
    result = Shell(sandbox)
    place = tempfile.mkdtemp(prefix="ca-pg.")
    shutil.chown(place, "postgres")
    result.play("sh", SERVER.format(programs=PROGRAMS, dir=place, as_postgres=" ".join(AS_POSTGRES)), "")
    yield result
    result.process.kill()
    result.process.wait()
    shutil.rmtree(place, ignore_errors=True)


def test_the_tutorial_leads_to_a_live_page_and_a_file(shell):
    """The browser is in the network of the shell, and is never reloaded until the end."""
    need_program("chromium")
    need_library()
    create, serve, backend, insert, lose, *rest = steps_of(PAGE)
    for step in create, serve:
        shell.play(*step)
    shell.play("sh", PACKAGES.format(root=ROOT, node=os.path.dirname(need_program("node"))), "")
    shell.play(*backend)
    shell.play("sh", "cp %s/tests/cluster/outbox/tables_tutorial.mjs . && mkfifo orders\n"
                     "node tables_tutorial.mjs <>orders &>page.txt &" % ROOT, "")

    def wait_page(text, order=None):
        if order:
            shell.play("sh", "echo %s >orders" % order, "")
        try:
            wait_for(text, lambda: shows(shell.run("bash", "tail -n 1 page.txt")[1], text), every=0.1)
        except Failed as failed:
            raise Failed(shell.run("bash", "tail page.txt node.log")[1]) from failed
    wait_page("acme: live Log out 7 3.5 +1")
    shell.play(*insert)
    wait_page("acme: live Log out 7 3.5 +1 9 12 +1")
    wait_page("enabled with …7 4.5 +1 9 12 +1", "raise")
    shell.play(*lose)
    wait_page("acme: live Log out 7 4.5 +1 9 13 +1")
    check("may be out of date" in shell.run("bash", "cat page.txt")[1], "the page was never stale")
    wait_page("resumed with …live Log out 7 4.5 +1 9 13 +1", "reload")
    for step in rest:
        shell.play(*step)


def test_the_readme_serves_a_table(shell):
    commands, = (block for block in blocks("README.md", "sh") if "changeagent.publish" in block)
    shell.play(*steps_of(PAGE)[0])
    shell.play("sh", commands.replace("=shop", "=$PGDATABASE").replace("psql shop", "psql"), "")
    token = sign(shell.run("source", "echo $SECRET")[1].strip(), tenant="acme")
    shell.play("sh", "curl -fs -H 'Authorization: Bearer %s' 127.0.0.1:7680/keys/shop/acme/price/7" % token, "…3.5…")


def publish_two_rows(shell):
    """Leaves a node with an authority, and the command of its relay in the array `relay`."""
    create, serve, _, _, lose, *_ = steps_of(PAGE)
    shell.play(*create)
    shell.play(*serve)
    shell.play("sh", lose[1].rpartition("until")[0] + """relay=(changeagent-outbox --postgres dbname=tutorial_shop)
        until "${relay[@]}" --compare; do sleep 0.2; done
        export CHANGEAGENT_ENDPOINTS=127.0.0.1:7603 CHANGEAGENT_CREDENTIALS=$PWD/ca/operator.cred
        relay+=(--credentials ca/operator.cred)""", "…: equal")


def test_a_tenant_of_the_page_on_tenants_gets_the_rows_of_a_published_table(shell):
    add, start, remove = blocks("docs/tenants.md", "sh")
    publish_two_rows(shell)
    shell.play("sh", add, "")
    shell.play("sh", start.replace("&", ">followed &"), "")
    shell.play("sh", "until grep -q live followed && changeagent consumer list | grep acme; do sleep 0.1; done\n"
                     "kill $! && wait $! || true; cat followed", "…shop/acme/price/7…")
    check("globex" not in shell.run("source", "cat followed")[1], "acme has a row of globex")
    shell.play("sh", """psql -c "DELETE FROM price WHERE tenant = 'acme'"; "${relay[@]}" --compare""", "")
    code, output = shell.run("source", remove)
    check(code == 0 and "a database owns" not in output, output)
    shell.play("sh", '"${relay[@]}" --compare', "…: equal")
    check("shop/acme/" not in shell.run("source", "changeagent watch shop/ --once")[1], "a key of acme is left")


def test_commands_warn_before_they_change_the_keys_of_a_database(shell):
    publish_two_rows(shell)
    shell.play("sh", "changeagent put shop/notes x; mkdir tree; touch tree/notes", "")
    for command in "rollback shop/ --to 0", "delete --prefix shop/":
        shell.play("sh", "changeagent %s --dry-run 2>&1 >stdout" % command, "…a database owns 2 of these keys…")
        shell.play("sh", "grep -q shop/acme/price/7 stdout; if grep database stdout; then false; fi", "")
    shell.play("sh", "if changeagent publish tree shop/ --delete 2>&1 >stdout; then false; fi", "…owns 2 of…")
    shell.play("sh", "changeagent delete --prefix shop/acme/ --yes 2>&1", "…a database owns 1 of these keys…")
    shell.play("sh", "changeagent rollback shop/acme/ --to 3 --yes 2>&1", "…a database owns 1 of these keys…")
    check("database" not in shell.run("source", "changeagent delete --prefix shop/notes --yes")[1], "a false warning")
