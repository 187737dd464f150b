"""Finds each failure in the output of a test, and compares them with differences.txt."""
import dataclasses
import re

from support.run.results import EXCUSED

KINDS = "corrected result", "wording", "internal detail"
FRAME = re.compile(r'File ".*?/source/tests/(?:.*/)?(.*?)", line (\d+)')
NOTHING_RAN = re.compile(r"^Ran 0 tests|%: Checks: 0,|\.md: 0 commands", re.M)


@dataclasses.dataclass(frozen=True)
class Entry:
    test: str
    pattern: str
    assertion: str  # FILE:LINE, which does not end the test in a second run; may be empty

    def matches(self, failure):
        return re.fullmatch(".*".join(map(re.escape, self.pattern.split("..."))), failure)


def read_entries(text, commit):
    entries, section, has_reason = [], None, False
    for line in text.splitlines():
        if heading := re.fullmatch(r"\[([0-9a-f]{8})\]", line):
            section, has_reason = heading[1], False
        elif section and re.match(f"({'|'.join(KINDS)}): .", line):
            has_reason = True
        elif has_reason and (entry := re.fullmatch(r"  (\w+)(?: \(continue after (\S+:\d+)\))?: (\w.*)", line)):
            entries += [Entry(entry[1], entry[3], entry[2] or "")] * commit.startswith(section)
        elif line and not line.startswith("#"):
            raise ValueError(f"{line!r}: expected [COMMIT], a reason ({', '.join(KINDS)}), or a failure below one")
    return entries


def exception_in(text):
    """The lines of the tests that led to the last exception, and its message."""
    trace = text.rpartition("Traceback (most recent call last):\n")[2]
    return " ".join([*map(":".join, FRAME.findall(trace)), *re.findall(r"^\w.*", trace, re.M)[:1]])


def failed_cases(record):
    """Those of Check, unittest and the manual's examples. Empty unless the test has reached its own summary, and
    that has the same number."""
    output = output_of(record)
    found = [f"{case} {place} {message}" for place, case, message in
             re.findall(r"(\w+\.[ch]:\d+):[FE]:(\w+):\w+:\d+: (.*?)(?=^\S+:[FE]:|\Z)", record["stdout"], re.M | re.S)]
    found += [f"{case}{subtest} {exception_in(trace)}" for case, subtest, trace in
              re.findall(r"^(?:FAIL|ERROR): (\w+) \(\S+\)([^\n]*)(.*?)(?=^={70}|^Ran \d)", output, re.M | re.S)]
    found += [f"{command} printed: {printed}" for command, printed in
              re.findall(r"(?ms)\.md: \w*[$#] (.*?)\n--- expected\n.*?--- printed\n(.*?)(?=^\S+\.md: )", output)]
    summaries = re.findall(r"%: Checks: \d+,.*|^FAILED \(.*|\.md: \d+ commands,.*", output, re.M)
    counts = re.findall(r"(?:Failures: |Errors: |failures=|errors=|commands, )(\d+)", " ".join(summaries))
    is_cut_short = "--- printed" in output and re.search("^(failed: |Traceback)", output, re.M)
    return found if len(found) == sum(map(int, counts)) and not is_cut_short else []


def ending_of(output):
    if procedure := re.search("^failed: .*", output, re.M):
        return procedure[0]
    return exception_in(output) if "Traceback" in output else output.strip().rpartition("\n")[2]


def output_of(record):
    return record["stdout"] + "\n" + re.sub(r"cpu_seconds: .*", "", record.get("stderr", ""))


def skips_of(record):
    output = output_of(record)
    reasons = re.findall(r"^skipped: (.*)", output, re.M)
    count = sum(map(int, re.findall(r"^(?:OK|FAILED) \(.*skipped=(\d+)", output, re.M)))
    return reasons + [f"{count - len(reasons)} without a reason"] * (count > len(reasons))


def failures_of(record):
    """One line for each failure in meson's record of a test. A skip is one, unless CI excuses it."""
    output, result, skips = output_of(record), record["result"], skips_of(record)
    found = [f"skipped: {reason}" for reason in skips if not EXCUSED.search(reason)]
    if NOTHING_RAN.search(output):
        found.append("no case has run")
    if result == "FAIL":
        found += failed_cases(record) or [f"ended with {ending_of(output)}"]
    elif result != "OK" and not (result == "SKIP" and skips):
        found.append(result)
    return [" ".join(failure.split()) for failure in found]


def problems_of(failures, entries):
    """Each entry excuses exactly one failure."""
    left = list(failures)
    for entry in entries:
        if failure := next(filter(entry.matches, left), None):
            left.remove(failure)
        else:
            yield f"is listed, but did not happen: {entry.pattern}"
    yield from left
