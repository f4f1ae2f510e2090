"""docs/dependencies.md and CONTRIBUTING.md against the lists of packages in the source."""
import glob
import json
import os
import re

from kit.files import read_text
from kit.harness import ROOT, Sandbox, check


def test_the_manual_names_every_dependency(sandbox: Sandbox) -> None:
    debian = " ".join(re.findall(r"packages\+=\((.*?)\)", read_text(ROOT, "scripts/install-deps"), re.S)).split()
    manifests = [json.loads(read_text(ROOT, path)) for path in ("package.json", "tests/package.json")]
    npm = [name for manifest in manifests for kind in ("dependencies", "devDependencies", "optionalDependencies")
           for name in manifest.get(kind, ())]
    benchmarks = [name for path in glob.glob(os.path.join(ROOT, "tests/bench/*.py"))
                  for name in re.findall(r'need_program\("(.+?)"\)', read_text(path))]
    check(debian and npm and benchmarks, "one of the lists of packages was not found")

    page = read_text(ROOT, "docs/dependencies.md") + read_text(ROOT, "CONTRIBUTING.md")
    missing = sorted({name for name in debian + npm + benchmarks if "`%s`" % name not in page})
    check(not missing, "neither docs/dependencies.md nor CONTRIBUTING.md names %s" % ", ".join(missing))
