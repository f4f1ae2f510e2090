"""Tenants share a validator, and the data of some makes it fail."""
import asyncio

import pytest
from kit.changes import changes_of
from kit.credentials import start_keyed_nodes
from kit.harness import PATIENCE_S, check, has_long_form, status, wait_for, wait_leader
from kit.python_library import changeagent
from kit.validators import FragileValidator, set_validator


class Tenants:
    """A cluster with one validator for all. The tenants write through a follower, if there is one."""

    def __init__(self, sandbox, fault, nodes=1, **fields):
        self.authority, members = start_keyed_nodes(sandbox, nodes)
        self.leader, self.validator = wait_leader(members), FragileValidator(fault)
        self.node = next((node for node in members if node is not self.leader), self.leader)
        set_validator(self.leader, url=self.validator.url, prefix="", **fields)
        self.tasks = []
        wait_for("the validator process", lambda: self.counter("up"))

    def counter(self, name):
        return status(self.leader)["processes"]["consensus"].get("validator.prices." + name)

    def client(self, name):
        credentials = self.authority.client(name, [name + "/*"], [name + "/*"])
        return changeagent.AsyncClient(self.node.keyed.api, credentials=credentials, timeout=PATIENCE_S)

    async def flood(self, *names):
        """Starts 200 malformed puts of each tenant, which the library retries."""
        for name, client in [(name, self.client(name)) for name in names]:
            self.tasks += [asyncio.create_task(client.put("malformed", key="%s/%d" % (name, n), tags=[name + "/a"]))
                           for n in range(200)]
        await self.wait_failures(5 * len(names))

    async def wait_failures(self, count):
        await asyncio.to_thread(wait_for, "failures", lambda: self.counter("failed") >= count)


async def put_valid(client, name="good"):
    await client.put("valid", key=name + "/k", tags=[name + "/a"])


@has_long_form
@pytest.mark.parametrize("fault, bad", [(500, 1), ("hang", 1), ("close", 1), ("hang", 5)])
def test_the_data_of_a_tenant_does_not_keep_a_validator_down_for_others(sandbox, fault, bad):
    tenants = Tenants(sandbox, fault, nodes=3 if bad == 1 else 1, timeout_ms=sandbox.times(1000, 3000))

    async def run():
        good = tenants.client("good")
        await tenants.flood(*("bad%d" % number for number in range(bad)))
        for _ in range(sandbox.times(3, 10)):
            for _ in range(10):
                await put_valid(good)
            await tenants.wait_failures(tenants.counter("failed") + 1)
    asyncio.run(run())
    check({row["key"] for row in changes_of(tenants.leader)} == {"good/k"}, "a malformed put was written")


def test_a_tenant_cannot_switch_off_the_validation_of_others(sandbox):
    tenants = Tenants(sandbox, 500, on_failure=1, timeout_ms=3000)

    async def run():
        good, bad = tenants.client("good"), tenants.client("bad")
        for _ in range(10):
            await bad.put("malformed", key="bad/k", tags=["bad/a"])
        await put_valid(good)
        await put_valid(bad, "bad")
    asyncio.run(run())
    check([bool(row.get("unchecked")) for row in changes_of(tenants.leader)] == [True] * 10 + [False] * 2,
          repr(changes_of(tenants.leader)))
