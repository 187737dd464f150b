"""The parts of deploy/test.sh: which of meson's suites each runs, in which build, and after which changes."""
import dataclasses
import os

CORES = len(os.sched_getaffinity(0))
# Sanitizers need only line numbers, and with these options the compiler takes half the time.
INSTRUMENTED = "-Doptimization=1 -Ddebug=false -Dc_args=-g1"
WERROR = "-Dwerror=true"
BUILDS = {
    "build": f"meson setup {WERROR}",
    "build-sanitize": f"meson setup {WERROR} {INSTRUMENTED} -Dsanitize=true -Dfault_points=true",
    "build-threads": f"meson setup {INSTRUMENTED} -Db_sanitize=thread -Dfault_points=true",
    "build-fuzz": f"env CC=clang-22 meson setup {INSTRUMENTED} -Dfuzz=true",
}


@dataclasses.dataclass
class Part:
    """All strings but `build` and `setup` are lists of words."""
    computing: str = ""  # suites whose tests keep a core busy; they run first
    waiting: str = ""  # suites whose other tests mostly wait, and share the cores
    without: str = ""  # suites
    packages: str = "quick"  # groups of deploy/packages.sh
    build: str = "build"
    setup: str = "default"
    variables: str = ""  # NAME=VALUE, for the tests
    targets: str = ""  # of ninja, to build although no test needs them
    concerns: str = ""  # beginnings of paths; if there are any, --all runs the part only after a change to one
    is_gate: bool = False  # --all stops if it fails
    computing_per_core: float = 1
    waiting_per_core: int = 3

    def rounds(self):
        """The suites, the excluded suites and the number of processes of each call of `meson test`."""
        if self.computing:
            yield self.computing.split(), self.without.split(), int(self.computing_per_core * CORES)
        if self.waiting:
            yield self.waiting.split(), f"{self.without} {self.computing}".split(), self.waiting_per_core * CORES


SYSTEM = "quick system etcd"
QUICK = {"quick": Part("storaged short_search", "unit quick", without="fuzz thorough")}
ALL = {
    "lint": Part("tidy", packages="lint ccache", is_gate=True),
    # storaged's tests wait for the disk for a quarter of their time.
    "unit_sanitized": Part("storaged fuzz", "unit", without="tidy", build="build-sanitize", computing_per_core=1.5),
    "search": Part("sim crash", packages="", targets="benchmarks"),
    # All other suites, so that no test is forgotten.
    "system": Part("heavy", "conuredb", without="tidy unit sim crash console other_release nightly bench",
                   packages=f"{SYSTEM} browser", waiting_per_core=4),
    "console": Part("console", packages="quick system browser",
                    concerns="httpd/console/ httpd/api/ httpd/report/ httpd/http/ httpd/routes.c tests/system/console/ "
                             "tests/support/lib/"),
}
NIGHTLY = {
    "other_release": Part("other_release", packages="debootstrap"),
    "faults": Part(waiting="faults", packages=f"{SYSTEM} browser go ailments balancers", setup="nightly"),
    "firefox": Part("console_basics console", packages="quick system firefox", variables="CONURE_BROWSER=firefox"),
    "load": Part("nightly",
                 without="faults bench breadth models memtable mutants analyzer fuzzers packages programs scripts "
                         "kernels",
                 packages=SYSTEM, setup="nightly"),
    "bench": Part("bench", packages="quick system browser", setup="nightly"),
    "breadth": Part("breadth", packages="breadth", setup="nightly"),
    "models": Part("models", packages="git", setup="nightly"),
    "memtable": Part("memtable", packages="", build="build-sanitize", setup="nightly"),
    "mutants": Part("mutants", packages="", setup="nightly"),
    "analyzer": Part("analyzer", packages="lint", setup="nightly"),
    "fuzzers": Part("fuzzers", packages="fuzzers", build="build-fuzz", setup="nightly"),
    "threads": Part("threads", build="build-threads"),
    "sanitizers": Part("heavy", "integration", packages=SYSTEM, build="build-sanitize"),
    "scripts": Part("scripts", packages=f"{SYSTEM} scripts browser", setup="nightly"),
    "programs": Part("programs", packages=f"{SYSTEM} go", setup="nightly"),
    "packages": Part("packages", packages=f"{SYSTEM} balancers debootstrap nspawn", setup="nightly"),
    "kernels": Part("kernels", packages="git ccache debootstrap kernels", setup="nightly"),
}
PARTS = ALL | QUICK | NIGHTLY
