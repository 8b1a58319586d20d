"""libshoal_abi.py HEADER LIBRARY: prints the ABI of libshoal, one fact a line, for comparison with libshoal.abi."""

import re
import subprocess
import sys


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def squeeze(text):
    return " ".join(text.split())


def parameter_types(parameters):
    return ", ".join(squeeze(re.sub(r"(?<=[ *])\w+(\[.*\])?$", r"\1", p.strip())) for p in parameters.split(","))


def members(body):
    for declaration in filter(str.strip, body.split(";")):
        first, *others = squeeze(declaration).split(", ")
        yield first
        base = re.sub(r"(\*const |\*)*\w+(\[.*\])?$", "", first)
        yield from (base + other for other in others)


def facts(header, library):
    text = re.sub(r"/\*.*?\*/", "", open(header).read(), flags=re.S)
    text = text.replace("\\\n", "")
    for name, value in re.findall(r"^#define (?!SHOAL_VERSION_(?:MAJOR|MINOR|PATCH))(SHOAL_\w+) (.+)$", text, re.M):
        yield f"constant {name} = {squeeze(value)}"
    text = re.sub(r"^#.*$", "", text, flags=re.M)
    for body in re.findall(r"enum \w+ \{(.*?)\};", text, re.S):
        value = -1
        for name, given in re.findall(r"(\w+)(?: = (-?\d+))?", body):
            value = int(given) if given else value + 1
            yield f"constant {name} = {value}"
    for name, body in re.findall(r"^struct (\w+) \{(.*?)\};", text, re.S | re.M):
        for position, member in enumerate(members(body)):
            yield f"struct {name} member {position:02}: {member}"
    symbols = [line.split() for line in run("nm", "-D", "--defined-only", library).splitlines()]
    exported = {s[2].split("@")[0]: s[2] for s in symbols if s[1] != "A"}
    for result, name, parameters in re.findall(r"^(\w[\w *]*?)\b(shoal_\w+)\((.*?)\);", text, re.S | re.M):
        symbol = name if result.startswith("typedef") else exported.pop(name, f"{name} IS NOT EXPORTED")
        yield f"function {symbol}: {squeeze(result)} ({parameter_types(parameters)})"
    for name in exported:
        yield f"symbol {name} IS NOT IN THE HEADER"


if __name__ == "__main__":
    print("\n".join(sorted(facts(*sys.argv[1:]))))
