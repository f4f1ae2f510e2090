"""The rules of enrollment: who gets which name and permissions, and what each side refuses."""
import base64
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from kit.commands import CHANGEAGENT, cli
from kit.credentials import Authority, Patient, certificate_of, expect_denied, expect_done, fields_of
from kit.enrollment import (REPLIES, REQUESTS, TICKET, WAIT, Machine, Site, enrolled, random_key, request_for, stop,
                            wait_text)
from kit.files import read_text, write_file
from kit.harness import Sandbox, check, wait_for
from kit.nodes import history_of
from zmq.utils import z85

DENIED = {"code": 1, "says": "E_DENIED"}


def check_refused(site: Site, id: str, reason: str) -> None:
    reply = site.reply(id)
    check(reply.startswith("refused: ") and reason in reply, "expected %r: %s" % (reason, reply))


def test_machines_of_one_image_enroll_and_are_revoked_separately(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.serve()
    kept, revoked = enrolled(site, "Web1.example.org"), enrolled(site, "Web1")
    check(re.fullmatch(r"edge\.Web1\.[0-9a-f]{6}", kept.name) and kept.name != revoked.name, kept.name)
    check(os.stat(kept.key).st_mode & 0o777 == 0o600 and "secret-key" not in read_text(kept.file), "the key is exposed")
    before = [read_text(path) for path in (kept.key, kept.file, "ca/issued")]
    kept.enroll()
    check(before == [read_text(path) for path in (kept.key, kept.file, "ca/issued")], "it was signed again")
    site.publish("v1")
    site.run("authority", "revoke", "ca", revoked.name)
    revoked.run("get", "--key", "nginx/nginx.conf", code=1, says="revoked")
    revoked.enroll(code=1, says="the key of this machine was revoked")
    site.run("authority", "revoke", "ca", "edge-ticket")
    Machine(site, "web2").enroll(code=1, says="revoked")
    kept.enroll()
    kept.run("get", "--key", "nginx/nginx.conf", says="v1")


def test_no_machine_acts_for_another_and_the_ticket_reads_nothing(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer = site.serve()
    first, second = enrolled(site, "web1"), enrolled(site, "web1")
    first.start_sync()
    site.publish("private", first)
    site.operate("consumer", "list", says=first.name + " ")
    stop(signer)
    waiting = site.send(request_for("web3"))
    for identity in second.identity, ("--credentials", TICKET):
        for name in first.name, "edge-signer":
            site.run("consumer", "remove", name, *identity, **DENIED)
        for key in "nginx/nginx.conf", REPLIES + waiting, ".enroll/other/requests/" + waiting:
            site.run("put", "--key", key, "x", *identity, **DENIED)
        for words in ("get", "--key", REQUESTS + waiting), ("scan", REQUESTS), ("scan", ".enroll/"), ("list",):
            check("web3" not in site.run(*words, *identity, code=None), "%r shows a request" % (words,))
            site.operate(*words, "-o", "json", says="web3")
        site.run("delete", "--prefix", REQUESTS, "--yes", *identity, **DENIED)
    for words in ("get", "--key", "nginx/nginx.conf"), ("scan", "nginx/"), ("list",):
        check("private" not in site.run(*words, "-o", "json", "--credentials", TICKET, code=None), repr(words))
        site.operate(*words, "-o", "json", says="private")
    site.publish("v2", first)
    write_file("ca/second.cred", read_text(second.file) + '    secret-key = "%s"\n' % read_text(second.key)[:40])
    for file, own, prefix in ("second", second.name + ".app", "nginx/"), ("edge-ticket", "edge-ticket", REPLIES):
        client = Patient(site.nodes[0].keyed, file)  # sync would choose a name that is permitted
        report = {"prefix": prefix, "position": 1, "history": history_of(site.nodes[0])}
        for name in first.name, first.name + ".app", "edge.web1", "edge-signer":
            expect_denied(client.write(dict(report, name=name), consumer=True))
        expect_done(client.write(dict(report, name=own), consumer=True))
    second.run("consumer", "remove", second.name + ".app")


def test_the_signer_trusts_only_the_writer_of_a_request(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.serve()
    first, second = enrolled(site, "web1"), enrolled(site, "web2")
    site.run("authority", "sign", "ca", "client", "edge.web3.abcdef", "--write", "*")
    for identity in (second.identity, ("--credentials", site.operator), ("--credentials", "ca/edge.web3.abcdef.cred"),
                     ("--endpoints", site.nodes[0].places()["api"])):
        for text in request_for("web3"), request_for("web1", first.public_key):
            check_refused(site, site.send(text, *identity), "neither with a ticket")
    for key in (random_key(z85.decode(first.public_key)[:16]), second.public_key,
                *(fields_of(path)["public-key"] for path in (TICKET, site.operator))):
        check_refused(site, site.send(request_for("web1", key)), "belongs to another name")
    check_refused(site, site.send(request_for("web1", random_key(bytes(16)))), "could not be revoked")
    check(len(site.machines()) == 3, "a refused request was signed")
    greedy = request_for("web4", role="operator", name="operator", read=["*"], until=1 << 40)
    got, usual = certificate_of(write_file("got.cred", site.reply(site.send(greedy)))), certificate_of(first.file)
    check(got["name"].startswith("edge.web4.") and got["until"] < usual["until"] + 3600, repr(got))
    check(dict(got, name=usual["name"], key=usual["key"], until=usual["until"]) == usual, repr(got))


def test_sign_rejects_a_key_that_begins_like_another(sandbox: Sandbox) -> None:
    authority, start = Authority(sandbox, "n1"), os.urandom(16)
    first, second = ("%s %s\n" % (name, random_key(start)) for name in ("a", "b"))
    for lines, code in (first + second, 2), (first, 0), (second, 2), (first, 0):
        said = cli("authority", "sign", authority.dir, "client", "--read-keys", "nginx/", "--file",
                   write_file(sandbox.dir + "/hosts", lines), code=code)
        check(code == 0 or "the key of a, or begins like it" in said, said)
    check(not os.path.exists(authority.file("b")), "the second key was signed")


def test_malformed_requests_are_refused_and_do_not_stop_the_signer(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    stop(site.serve())
    site.run("authority", "sign", "ca", "client", "edge-ticket", "--bytes-per-second", "10M",
             "--changes-per-second", "1000")
    texts = ["", "null", "[]", "{}", "\udcff", "[" * 8000 + "]" * 8000, '{"host": 1, "key": null}', "x" * 100000,
             request_for("web1")[:-1], request_for("web1", "short"), request_for("web1", evidence="!"),
             request_for("web1", evidence=base64.b64encode(bytes(8193)).decode()),
             *map(request_for, ("", "a.b", "../a", "a b", "a\nvalid", "a\0b", "-a", "\u00e4", "a" * 65))]
    ids = [site.send(text) for text in texts]
    for id in "", "x", "A" * 32, "a" * 32 + "/b":
        site.run("put", "--key", REQUESTS + id, request_for("web1"), "--credentials", TICKET)
    twins = [site.send(text) for text in [request_for("twin")] * 2]
    site.serve()
    for id in ids:
        check_refused(site, id, "malformed")
    check(site.reply(twins[0]) == site.reply(twins[1]), "one key has two certificates")
    enrolled(site, "web1")
    check(len(site.machines()) == 2, "a malformed request was signed")


def test_enroll_rejects_forged_replies(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer = site.serve()
    machine, other = enrolled(site, "web1"), enrolled(site, "web2")
    stop(signer)
    name, genuine = machine.name, read_text(machine.file)
    site.run("authority", "new", "foreign")
    forgeries = ["nonsense", read_text(other.file), read_text(TICKET), genuine.replace(name, other.name),
                 read_text(other.file).replace(other.public_key, machine.public_key),
                 re.sub('server-key = ".*"', 'server-key = "%s"' % random_key(), genuine)]
    for folder, *flags in ("foreign",), ("ca", "--also", "foreign"), ("ca", "--for", "1d"):
        site.run("authority", "sign", folder, "client", name, "--public-key", machine.public_key,
                 "--write-keys", REQUESTS, *flags)
        forgeries.append(read_text(folder, name + ".cred"))

    def forge(text: str, count: int) -> None:
        write_file(machine.log, "")
        process = machine.start_enroll()
        for _ in range(count):
            id = site.wait_request()
            site.operate("delete", REQUESTS + id)
            site.operate("put", "--key", REPLIES + id, text)
        machine.finish(process, 1, "the reply is rejected")
    for text in forgeries[-3:]:
        forge(text, 2)  # it asks with its own certificate, and then with the ticket
        check(read_text(machine.file) == genuine, "the file was replaced")
    os.remove(machine.file)
    for text in forgeries[:-1]:
        forge(text, 1)
        check(not os.path.exists(machine.file), "a forgery was saved")


def test_tickets_are_revoked_and_replaced(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    stop(site.serve())
    machine = Machine(site, "web1")
    process, id = machine.start_enroll(), site.wait_request()
    site.run("authority", "revoke", "ca", "edge-ticket")
    site.serve()
    check_refused(site, id, "revoked")
    machine.finish(process, 1, "revoked")
    check(not site.machines() and "edge-ticket.cred is revoked" in read_text("signer.log"), "the ticket still counts")
    site.run("authority", "sign", "ca", "client", "edge-ticket")
    second = enrolled(site, "web2").ticket
    site.run("authority", "sign", "ca", "client", "edge-ticket", "--new-key")
    enrolled(site, "web3", second)
    site.run("authority", "revoke", "ca", "edge-ticket", "--public-key", fields_of(second)["public-key"])
    Machine(site, "web4", second).enroll(code=1, says="revoked")
    enrolled(site, "web4")


def test_the_check_gets_the_evidence_of_requests_with_a_ticket(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.serve("--check", 'cat >evidence; grep -aqxF -e "$CHANGEAGENT_HOST $CHANGEAGENT_PUBLIC_KEY" evidence')
    machine, proof = Machine(site, "web1"), 'echo "$CHANGEAGENT_HOST $CHANGEAGENT_PUBLIC_KEY"'
    machine.enroll(code=1, says="check has failed")
    machine.enroll("--evidence", proof + "; false", code=1, says="--evidence has failed")
    machine.enroll("--evidence", "head -c 8193 /dev/zero", code=1, says="more than 8 KiB")
    machine.enroll("--evidence", "sleep 600", "--wait", "200ms", code=1, says="in time")
    check(not site.machines(), "it was signed without evidence")
    name = machine.enroll("--evidence", "(%s; cat /dev/zero) | head -c 8192" % proof)
    check(read_text("evidence") == ("web1 %s\n" % machine.public_key).ljust(8192, "\0"), "the evidence has changed")
    Machine(site, "web1").enroll("--evidence", "head -1 evidence", code=1, says="check has failed")
    machine.enroll("--evidence", "false")
    os.remove(machine.file)
    machine.enroll(code=1, says="check has failed")
    check(machine.enroll("--evidence", proof) == name, "it was renamed")


def test_a_hanging_check_is_killed_with_its_children(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    command = '[ $CHANGEAGENT_HOST = good ] || { sleep 600 & echo $! >>pids; wait; }'
    signer, machine = site.serve("--check", command), Machine(site, "slow")
    process = machine.start_enroll()
    wait_text("pids", "\n")
    stop(signer)
    site.serve("--check", command)
    enrolled(site, "good")
    machine.finish(process, 1, "did not finish in time")
    wait_for("the end of the checks", lambda: not any(os.path.exists("/proc/%s/exe" % pid)
                                                      for pid in read_text("pids").split()))


def test_a_ticket_that_is_revoked_during_the_check_gets_nothing(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.serve("--check", "%s authority revoke ca edge-ticket" % CHANGEAGENT)
    check_refused(site, site.send(request_for("web1")), "revoked")
    check(not site.machines(), "it was signed")


def test_groups_have_their_own_keys_permissions_and_daily_limits(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer = site.serve("--per-day", "1")
    site.serve("--write-keys", "db/", group="db")
    db, edge = enrolled(site, "a", "ca/db-ticket.cred"), enrolled(site, "a")
    db.run("put", "--key", "db/x", "x")
    edge.run("put", "--key", "db/x", "x", **DENIED)
    rates = [(each.get("changes_s", 0), each.get("bytes_s", 0))
             for each in map(certificate_of, (TICKET, edge.file, db.file))]
    check(rates == [(10, 16384), (1, 256), (0, 0)], repr(rates))
    shutil.copy(TICKET, db.ticket)
    db.enroll(code=1, says="belongs to another name")
    stop(signer)
    site.serve("--per-day", "1", "--write-keys", "db/", "--for", "7d")
    wait_text("signer.log", "below 62d")
    Machine(site, "b").enroll(code=1, says="--per-day")
    before = certificate_of(edge.file)
    check(edge.enroll() == before["name"] and certificate_of(edge.file)["until"] > before["until"], "no renewal")
    edge.run("put", "--key", "db/x", "x")
    site.set_day(1)
    enrolled(site, "b")


def test_an_enrolled_name_has_up_to_100_characters(sandbox: Sandbox) -> None:
    site, group = Site(sandbox), "g" * 64
    site.serve(group=group)
    ticket = "ca/%s-ticket.cred" % group
    Machine(site, "h" * 29, ticket).enroll(code=1, says="100 characters")
    machine = enrolled(site, "h" * 28, ticket)
    os.remove(machine.ticket)
    check(len(machine.enroll()) == 100 and machine.enroll() == machine.name, machine.name)
    machine.start_sync()
    site.publish("v1")
    site.operate("rollout", "nginx/", "--consumers", machine.name + "*", "--expect", "1", *WAIT)
    write_file("source/nginx.conf", "v2")
    site.operate("publish", "source", "nginx/", "--stages", "100%", "--bake", "1s", "--wait-for", group + ".*", *WAIT)
    check(machine.content() == "v2", "the release has not arrived")


def test_enroll_explains_or_repairs_the_usual_mistakes(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer, machine = site.serve(), Machine(site, "web1")
    with ThreadPoolExecutor(3) as pool:
        names = set(pool.map(lambda _: machine.enroll(), range(3)))
    for damaged in "", read_text(machine.file)[:300]:
        write_file(machine.file, damaged)
        names.add(machine.enroll())
    check(names == set(site.machines()) == {machine.name}, repr(names))
    machine.host = "renamed"
    machine.enroll(code=1, says="delete the key file")
    write_file(machine.key, "")
    machine.enroll(code=2, says=machine.key)
    os.remove(machine.key)
    write_file(machine.ticket, "\ufeff" + read_text(TICKET).replace("\n", "\r\n"))
    machine.enroll(says="edge.renamed.", CHANGEAGENT_KEY_FILE=machine.key, CHANGEAGENT_CREDENTIALS=machine.file)
    Machine(site, "(none)").enroll(code=2, says="host name")
    for path in site.operator, machine.file:
        Machine(site, "web2", path).enroll(code=2, says="is not a ticket")
    stop(signer)
    before = read_text(machine.file)
    machine.enroll("--wait", "1s", code=4)
    check(read_text(machine.file) == before, "the file has changed")
