"""Prints shoal/_abi.py: the declarations in libshoal's headers that the package's modules name, for ctypes."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
SCALARS = {"bool", "char", "int", "size_t", "int32_t", "int64_t", "uint8_t", "uint16_t", "uint32_t", "uint64_t"}
# These hold arbitrary bytes. ctypes stops reading a c_char_p at a zero byte, and assigns bytes to no other pointer.
OVERRIDES = {("Key", "value"): "c_void_p", ("QueueJob", "value"): "c_void_p", ("Step", "value"): "c_char_p"}
OVERRIDES["Key", "previous"] = "c_void_p"  # a class cannot name itself in its own fields


class Declaration(NamedTuple):
    base: str  # such as "int" or "struct shoal_file"
    pointers: int
    name: str
    length: str | None  # of an array


def parse(text: str) -> Declaration:
    match = re.fullmatch(r"\s*((?:struct |enum )?\w+)([\s*]+)(\w+)(?:\[(.+)\])?\s*", text)
    if not match:
        raise ValueError(f"cannot parse the declaration '{text}'")
    return Declaration(match[1], match[2].count("*"), match[3], match[4])


def parse_members(body: str) -> Iterator[Declaration]:
    for statement in body.split(";")[:-1]:
        first, *others = statement.split(",")
        member = parse(first)
        yield member
        yield from (parse(f"{member.base} {other}") for other in others)


def class_name(struct: str) -> str:
    return struct.removeprefix("struct shoal_").title().replace("_", "")


def constants(header: str) -> Iterator[tuple[str, str]]:
    for name, text in re.findall(r"^#define SHOAL_(\w+) (\d+|UINT64_MAX) *$", header, re.M):
        yield name, text.replace("UINT64_MAX", "2**64 - 1")
    for body in re.findall(r"^enum \w+ \{(.*?)\};", header, re.M | re.S):
        value = -1
        for name, given in re.findall(r"SHOAL_(\w+)(?: = ([^,]+))?", body):
            value = int(given, 0) if given else value + 1
            yield name, str(value)


class Translator:
    def __init__(self, header: str) -> None:
        self.bodies: dict[str, str] = dict(re.findall(r"^(struct \w+) \{(.*?)\};", header, re.M | re.S))
        self.classes: dict[str, str] = {}  # each follows the classes of its members

    def struct(self, struct: str) -> str:
        name = class_name(struct)
        if name not in self.classes:
            members = parse_members(self.bodies[struct])
            fields = "".join(f'        ("{member.name}", {self.member(name, member)}),\n' for member in members)
            self.classes[name] = f"class {name}(Structure):\n    _fields_ = [\n{fields}    ]"
        return name

    def ctype(self, base: str, pointers: int) -> str:
        if base == "shoal_strings":
            return self.ctype("char", pointers + 2)
        if pointers == 1 and base == "char":
            return "c_char_p"
        if pointers == 1 and base not in SCALARS and base not in self.bodies:
            return "c_void_p"
        if pointers > 0:
            return f"POINTER({self.ctype(base, pointers - 1)})"
        if base in SCALARS:
            return "c_" + re.sub(r"(?<=\d)_t", "", base)
        if base.startswith("enum "):
            return "c_int"
        return "None" if base == "void" else self.struct(base)

    def member(self, owner: str, member: Declaration) -> str:
        element = OVERRIDES.get((owner, member.name)) or self.ctype(member.base, member.pointers)
        return f"{element} * {int(member.length)}" if member.length else element

    def parameter(self, parameter: Declaration) -> str:
        pointers = parameter.pointers + bool(parameter.length)
        if pointers == 2 and parameter.base != "char":
            return "POINTER(c_void_p)"  # the package receives a result as an address
        return self.ctype(parameter.base, pointers)

    def function(self, head: Declaration, parameters: str) -> str:
        types = [self.ctype(head.base, head.pointers)]
        types += [self.parameter(parse(text)) for text in parameters.split(",") if text != "void"]
        return f'    "{head.name}": [{", ".join(types)}],'


def generate() -> str:
    header = "".join(path.read_text() for path in sorted(HERE.parent.glob("lib/shoal*.h")))
    header = re.sub(r"/\*.*?\*/|\bconst\b ?", "", header, flags=re.S)
    package = "".join(path.read_text() for path in HERE.glob("shoal/*.py") if path.name != "_abi.py")
    used = set(re.findall(r"(?<=\b_abi\.)\w+|\bshoal_\w+", package))

    translator = Translator(header)
    for struct in translator.bodies:
        if class_name(struct) in used:
            translator.struct(struct)
    functions = [
        translator.function(parse(head), parameters)
        for head, name, parameters in re.findall(r"^(\w[\w *]*\b(shoal_\w+))\((.*?)\);", header, re.M | re.S)
        if name in used
    ]
    body = "\n".join(
        [
            *(f"{name} = {value}" for name, value in constants(header) if name in used),
            *(f"\n\n{text}" for text in translator.classes.values()),
            "\n\n# The type of the result, and then those of the arguments.",
            "FUNCTIONS: dict[str, list[Any]] = {",
            *functions,
            "}",
        ]
    )
    imports = ", ".join(sorted(set(re.findall(r"\b(?:POINTER|Structure|c_\w+)\b", body))))
    return (
        '"""Generated from the headers of libshoal. To update it: python3 generate_abi.py >shoal/_abi.py"""\n\n'
        f"# ruff: noqa: E501, I001\nfrom ctypes import {imports}\nfrom typing import Any\n\n{body}"
    )


if __name__ == "__main__":
    print(generate())
