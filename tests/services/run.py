"""run.py [WORD...]: releases good and bad changes to real services, with the commands of docs/recipes.md.

Six containers run systemd and the packages of build/packages/: n1 to n3 are the cluster, and n4 to n6 run the services,
with n4 as the canary. Users on other hosts ask each service on each machine all the time, and the verdicts rest on
their answers and on systemd's journal. Two more are for autoscaling.py. The last line is `N passed, N failed`."""
import concurrent.futures
import contextlib
import glob
import http.client
import os
import re
import shutil
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "install"))
from autoscaling import Autoscaling  # noqa: E402
from containers import ROOT, Failed, Machine, base_system, host, isolate, read, retry, write  # noqa: E402
from services import SERVICES, TAKEN_PORT, Cron, Nftables, Nginx  # noqa: E402
from systemd import as_operator, check, enrolled_name, manual  # noqa: E402

TOOLS = ("systemd-sysv,dbus,procps,curl,git,iproute2,netcat-openbsd,nginx,apache2,haproxy,bind9,bind9-dnsutils,"
         "prometheus,nftables,openssh-server,postfix,sudo,swaks,cron")


def recipe(title, language):
    """The last block of that language in a section of the page. Without a title, that of the introduction."""
    sections = read(ROOT + "/docs/recipes.md").split("\n## ")
    section = next(text for text in sections if text.startswith(title + "\n")) if title else sections[0]
    return re.findall(r"^```%s [^\n]*\n(.*?)^```" % language, section, re.S | re.M)[-1]


def report(line):
    print(line + "\n", end="", flush=True)


class QuietMachine(Machine):
    """It starts none of the installed services by itself."""
    options = ["--capability=CAP_NET_ADMIN"]  # for the firewall of its own network

    def prepare(self):
        super().prepare()
        for link in glob.glob(self.root + "/etc/systemd/system/*.target.wants/*"):
            os.remove(link)


class User(threading.Thread):
    """Asks one service on one machine again and again."""

    def __init__(self, service, machine):
        super().__init__(daemon=True)
        self.service, self.machine = service, machine
        self.answers, self.done = [], threading.Event()

    def run(self):
        while not self.done.wait(self.service.pause_s):
            try:
                self.answers.append(self.service.ask("10.0.0.%d" % self.machine.number))
            except (OSError, ValueError, http.client.HTTPException) as error:
                self.answers.append(repr(error))

    def next_answer(self):
        """The answer to a question that is asked after this call."""
        count = len(self.answers) + 2
        while len(self.answers) < count:
            check(self.is_alive(), "the user has stopped asking")
            time.sleep(0.05)
        return self.answers[count - 1]

    def expect(self, version):
        answer = self.next_answer()
        check(answer == version + " ok", "%s answers %r instead of %s" % (self.machine.name, answer, version))


class Story:
    """What happens to one service. Each step begins and ends with `self.version` on all machines."""

    def __init__(self, service, fleet):
        self.service, self.fleet, self.client, self.name = service, fleet, service.client, service.name
        self.users = [User(service, machine) for machine in fleet]
        self.canary, self.version = None, "v1"

    def edit(self, version, fault=None):
        files = self.service.files(version)
        if fault:
            name, old, new, _ = fault
            assert old in files.get(name, "")
            files[name] = files.get(name, "").replace(old, new, 1)
        folder = os.path.join(self.client.home, self.name)
        shutil.rmtree(folder, ignore_errors=True)
        for name, text in files.items():
            os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
            write(os.path.join(folder, name), text)

    def command(self, script, code=0):
        done = self.client.shell(as_operator(script))
        said = done.stdout + done.stderr
        if os.environ.get("VERBOSE"):
            report("$ %s\n%s" % (script, said))
        check(done.returncode == code, "%s\nexited with %d instead of %d\n%s" % (script, done.returncode, code, said))
        return said

    def release(self, code):
        return self.command("changeagent publish {0} {0}/ --delete --stat --stages {1},100% --bake {2} >{0}.txt".format(
            self.name, self.canary, self.service.bake), code)

    def reloads(self):
        """How often systemd has reloaded or started the service on each machine."""
        return [len(re.findall(r"^(Reloading|Starting) ", machine.run(
            "journalctl --sync; journalctl -o cat _PID=1 UNIT=%s.service" % self.service.unit), re.M))
                for machine in self.fleet]

    @contextlib.contextmanager
    def watching(self):
        """Fills the two lists with the set of answers and the number of reloads of each machine during the block."""
        starts, before, answers, reloads = [len(user.answers) for user in self.users], self.reloads(), [], []
        yield answers, reloads
        answers += [set(user.answers[start:]) for user, start in zip(self.users, starts)]
        reloads += [after - count for after, count in zip(self.reloads(), before)]

    @contextlib.contextmanager
    def changing_to(self, version):
        with self.watching() as (answers, reloads):
            yield
            for user in self.users:
                user.expect(version)
        check(set.union(*answers) <= {self.version + " ok", version + " ok"}, "users saw %s" % answers)
        check(reloads == [1 if self.service.unit else 0] * 3, "the machines reloaded %s times" % reloads)
        self.version = version

    def enroll_machines(self):
        self.command(manual("changeagent-signer@edge").replace("nginx", self.name).replace("edge", self.name))
        ticket = "ca/%s-ticket.cred" % self.name
        self.client.wait_until("test -e " + ticket)
        for machine in self.fleet:
            shutil.copy(os.path.join(self.client.home, ticket), machine.root + "/etc/changeagent")
            machine.run("cp /etc/changeagent/enroll/{enroll.conf.example,%s.conf}" % self.name)
            machine.run("systemctl start changeagent-enroll@" + self.name)
        self.canary = enrolled_name(self.fleet[0], self.name)

    def start_machines(self):
        self.enroll_machines()
        self.edit("v1")
        self.command("changeagent publish {0} {0}/ --delete".format(self.name))
        settings = recipe(None, "text").replace("nginx", self.name) + recipe(self.service.title, "text")
        for machine in self.fleet:
            write("%s/etc/changeagent/sync/%s.zpl" % (machine.root, self.name), settings)
            machine.run("systemctl start changeagent-sync@" + self.name)

    def the_first_version_arrives(self):
        self.start_machines()
        for user in self.users:
            user.start()
        for user in self.users:
            retry(lambda: user.expect("v1"), 60)
        retry(lambda: self.command("changeagent rollout {0}/ --consumers '{0}.*' --expect 3".format(self.name)), 60)

    def a_good_change_is_live_everywhere(self, version):
        self.edit(version)
        with self.changing_to(version):
            self.release(0)

    def a_bad_change_stops(self, kind, fault):
        self.edit("v3", fault)
        good = {self.version + " ok"}
        with self.watching() as (answers, reloads):
            said = self.release(1)
            for user in self.users:
                user.expect(self.version)
        check(answers[1:] == [good, good] and reloads[1:] == [0, 0], "it passed the canary: %s %s" % (answers, reloads))
        if kind == "rejected":
            check(answers[0] == good and not reloads[0], "it reached the canary: %s %s" % (answers, reloads))
        else:
            check(reloads[0] >= 2 or not self.service.unit, "the canary reloaded %d times" % reloads[0])
            check(kind == "silent" or answers[0] - good - {"v3 ok"}, "the fault did no harm: %s" % answers)
            check("reverted and healthy: " + self.canary in said, "publish does not report the revert:\n" + said)
        blamed = dict(re.findall(r"release: (\S+) failed: (.*)", said))
        check(list(blamed) == [self.canary] and re.search(fault[3], blamed[self.canary]),
              "publish does not blame the canary for %r:\n%s" % (fault[3], said))

    def a_rollback_takes_effect(self, version):
        with self.changing_to(version):
            self.command(manual("--undo", "recipes.md").replace("nginx", self.name).replace("release", self.name) * 2)

    def the_pipeline_waits_for_its_approval(self):
        def job(words, name="ci"):
            return self.command("export CHANGEAGENT_CREDENTIALS=$PWD/ca/%s.cred CANARIES=%s BAKE=3s\n%s"
                                % (name, self.canary, manual(words, "recipes.md")))
        old = self.version
        self.edit("v4")
        self.command(manual("client ci", "recipes.md") + "git init -q && git add nginx && "
                     "git -c user.name=A -c user.email=a@example.test commit -qm 'Serve v4'")
        check("+location /version { return 200 v4; }" in job("--dry-run", "review"), "the review shows no change")
        with self.changing_to("v4"):
            job("--supersede")
            for user, version in zip(self.users, ("v4", old, old)):
                user.expect(version)
            job("release approve")
            job("release approve")
            job("--supersede")
            job("release approve")
        with self.changing_to(old):
            job("--undo")
            job("--undo")

    def steps(self):
        yield "the first version arrives", self.the_first_version_arrives
        yield "a good change is live everywhere", self.a_good_change_is_live_everywhere, "v2"
        for kind, outcome in ("rejected", "no machine"), ("harmful", "only the canary"), ("silent", "only the canary"):
            for what, fault in getattr(self.service, kind).items():
                yield "a change with %s reaches %s" % (what, outcome), self.a_bad_change_stops, kind, fault
        yield "a correction goes through", self.a_good_change_is_live_everywhere, "v3"
        yield "a rollback takes effect", self.a_rollback_takes_effect, "v2"
        if isinstance(self.service, Nginx):
            yield "the pipeline waits for its approval", self.the_pipeline_waits_for_its_approval

    def journal(self):
        return self.fleet[0].shell("journalctl -n 30 -o short-precise -u changeagent-sync@%s -u %s"
                                   % (self.name, self.service.unit)).stdout

    def play(self):
        """Returns the numbers of steps that passed and failed. The first failure ends the story."""
        passed = 0
        try:
            for sentence, step, *arguments in self.steps():
                start = time.monotonic()
                step(*arguments)
                report("%s: %s: %.0f s ok" % (self.name, sentence, time.monotonic() - start))
                passed += 1
        except Failed as error:
            report("%s: %s: FAILED\n%s\n%s" % (self.name, sentence, error, self.journal()))
            return passed, 1
        finally:
            for user in self.users:
                user.done.set()
        return passed, 0


class CronStory(Story):
    """Nobody can ask cron, so this looks at what its jobs have written."""

    def both_jobs_run(self, version):
        for machine in self.fleet:
            retry(lambda: check(machine.shell("cat /run/seen").stdout == version + "\n",
                                "%s does not run both jobs of %s" % (machine.name, version)), 150)

    def the_first_version_arrives(self):
        self.start_machines()
        self.both_jobs_run("v1")

    def a_good_change_is_live_everywhere(self, version):
        self.edit(version)
        self.release(0)
        self.both_jobs_run(version)

    def a_bad_change_stops(self, kind, fault):
        self.edit("v3", fault)
        said = self.release(1)
        check(re.search("%s failed: check: .*%s" % (self.canary, fault[3]), said), "the check has passed:\n" + said)

    def steps(self):
        yield "the first version arrives", self.the_first_version_arrives
        yield "an unchanged job runs after a change", self.a_good_change_is_live_everywhere, "v2"
        for what, fault in self.service.rejected.items():
            yield "a change with %s reaches no machine" % what, self.a_bad_change_stops, "rejected", fault


class AutoscalingStory(Story):
    def __init__(self, client, fleet):
        self.name, self.fleet, self.users, self.steps = Autoscaling.name, fleet, [], Autoscaling(client, fleet).steps

    def journal(self):
        return self.fleet[0].journal()


def start_cluster(servers):
    client = servers[0]
    client.run(manual("authority new") + "ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
    for machine in servers:
        shutil.copy("%s/ca/%s.cred" % (client.home, machine.name), machine.home)
        machine.run(manual("server.cred").replace("n1.cred", machine.name + ".cred"))
    client.wait_until(manual("export CHANGEAGENT_"))


def prepare(machine, services):
    """The second sshd serves the users of sudo, whatever happens to the first."""
    shutil.copy(services[0].client.home + "/.ssh/id_ed25519.pub", machine.root + "/etc/ssh/client.pub")
    machine.run("ssh-keygen -A; systemd-run -p RuntimeDirectory=sshd -p RuntimeDirectoryPreserve=yes /usr/sbin/sshd -D "
                "-f /dev/null -o PidFile=none -o UsePAM=yes -o AuthorizedKeysFile=/etc/ssh/client.pub "
                "-p %d" % TAKEN_PORT)
    # Both need /run/sshd, which systemd would remove when the first one exits.
    os.mkdir(machine.root + "/etc/systemd/system/ssh.service.d")
    write(machine.root + "/etc/systemd/system/ssh.service.d/keep.conf", "[Service]\nRuntimeDirectoryPreserve=yes\n")
    for service in services:
        machine.run(service.prepare + "\n" + recipe(service.title, "sh"))
        if service.unit:
            machine.run("systemctl enable " + service.unit)


def main(words):
    if os.geteuid() != 0 or not shutil.which("systemd-nspawn") or not shutil.which("mmdebstrap"):
        sys.exit("services: this needs root, systemd-nspawn and mmdebstrap: apt install systemd-container mmdebstrap")
    kinds = [*SERVICES, Autoscaling]
    chosen = [kind for kind in kinds if not words or any(word.lower() in kind.name for word in words)]
    if not chosen:
        sys.exit("services: choose among " + ", ".join(kind.name for kind in kinds))
    base = base_system("services", TOOLS)
    isolate()
    host("ip", "address", "add", "10.0.0.100/24", "dev", "bridge0")
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack, \
            concurrent.futures.ThreadPoolExecutor(len(kinds)) as pool:
        count = 8 if Autoscaling in chosen else 6
        machines = [stack.enter_context(QuietMachine(number, base, folder)) for number in range(1, count + 1)]
        list(pool.map(lambda machine: machine.run(manual("apt install ./changeagent_")), machines))
        start_cluster(machines[:3])
        services, fleet = [kind(machines[0]) for kind in chosen if kind in SERVICES], machines[3:6]
        list(pool.map(lambda machine: prepare(machine, services), fleet if services else []))
        stories = [(CronStory if isinstance(s, Cron) else Story)(s, fleet)
                   for s in services if not isinstance(s, Nftables)]
        stories += [AutoscalingStory(machines[0], machines[6:])] if Autoscaling in chosen else []
        # The firewall comes last, because it would cut the others off.
        results = list(pool.map(Story.play, stories))
        results += [Story(s, fleet).play() for s in services if isinstance(s, Nftables)]
    passed, failed = map(sum, zip(*results))
    print("%d passed, %d failed" % (passed, failed))
    return failed > 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
