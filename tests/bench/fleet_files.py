"""The configuration that the fleet gets: 200 text files of 5 KB, and the same files with one more line each."""
import random
import subprocess
from collections.abc import Iterator
from pathlib import Path

COUNT, SIZE, PREFIX = 200, 5000, "fleet/"
SMALL_PUBLISHES, SMALL_PUBLISH_FILES = 40, 5  # the history of version 0
KEY_DIGITS = 88  # of the random key in each location, which sets how well the files compress
WORDS = """account admin agent alert archive asset audit backup basket batch billing broker cache catalog checkout
comment config coupon delivery device edge event export feed gateway identity image import index invoice ledger login
mail media metric mobile notify order partner payment portal price profile queue rating refund report review route
search session shipping shop static stock store stream support ticket token upload user video wallet""".split()


def upstream(draw: random.Random, name: str) -> str:
    servers = ["    server 10.%d.%d.%d:%d weight=%d max_fails=%d;\n" % (
        draw.randrange(256), draw.randrange(256), draw.randrange(256), draw.randrange(1024, 32768),
        draw.randrange(1, 100), draw.randrange(1, 6)) for _ in range(draw.randrange(2, 6))]
    return "upstream %s {\n%s    keepalive %d;\n}\n" % (name, "".join(servers), draw.randrange(8, 256))


def location(draw: random.Random, name: str) -> str:
    lines = ["proxy_pass http://%s" % name, "set $key %0*x" % (KEY_DIGITS, draw.getrandbits(4 * KEY_DIGITS))]
    lines += draw.sample([
        "proxy_read_timeout %ds" % draw.randrange(1, 600),
        "client_max_body_size %dk" % draw.randrange(1, 9000),
        "limit_req zone=%s burst=%d" % (draw.choice(WORDS), draw.randrange(1000)),
        "proxy_set_header X-Route %016x" % draw.getrandbits(64),
        'add_header X-Release "%08x"' % draw.getrandbits(32),
        "allow 172.%d.%d.0/24" % (draw.randrange(16, 32), draw.randrange(256)),
        "access_log /var/log/%s/%s.log" % (draw.choice(WORDS), draw.choice(WORDS))], 4)
    return "# %s\nlocation /%s {\n%s}\n" % (" ".join(draw.sample(WORDS, 5)), "/".join(draw.sample(WORDS, 3)),
                                            "".join("    %s;\n" % line for line in lines))


def file_text(draw: random.Random) -> str:
    text = ""
    while len(text) < SIZE:
        name = "%s_%s_%d" % (*draw.sample(WORDS, 2), draw.randrange(100))
        text += upstream(draw, name) + location(draw, name)
    return text[:SIZE - 1] + "\n"


def write_versions(folder: Path) -> None:
    """Writes the directories 0 and 1, as fleet_content.h describes them."""
    draw = random.Random(1)
    for version in "01":
        (folder / version).mkdir(parents=True)
    for number in range(COUNT):
        text, name = file_text(draw), "%03d.conf" % number
        (folder / "0" / name).write_text(text)
        (folder / "1" / name).write_text(text + "set $release %08x;\n" % draw.getrandbits(32))


def replay_history(version: Path, source: Path) -> Iterator[None]:
    """Yields whenever `source` is to be published: as a whole tree, and after each edit of a few files that are drawn
    at random. In the end it equals `version`."""
    draw, names = random.Random(1), sorted(path.name for path in version.iterdir())
    edits = [draw.sample(names, SMALL_PUBLISH_FILES) for _ in range(SMALL_PUBLISHES)]
    source.mkdir()
    for done, edited in enumerate([names, *edits]):
        for name in edited:
            edits_left = sum(name in later for later in edits[done:])
            (source / name).write_text((version / name).read_text() + "# draft\n" * edits_left)
        yield


def joined(version: Path) -> bytes:
    return b"".join(path.read_bytes() for path in sorted(version.iterdir()))


def zstd_ratio(data: bytes) -> float:
    return len(data) / len(subprocess.run(["zstd", "-3", "-c"], input=data, capture_output=True, check=True).stdout)
