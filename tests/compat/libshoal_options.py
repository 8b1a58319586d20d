"""libshoal_options.py HEADER SIZES...: prints C assertions that the structs with a `size` member can grow safely.

A program passes the size that it was built with, and its padding may hold garbage. So no struct may end in implicit
padding, and a new member must begin at or after the size in each release. A line of SIZES is "STRUCT SIZE LAST_MEMBER".
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

from libshoal_abi import members


def assertions(header: str, *releases: str) -> Iterator[tuple[str, str]]:
    text = re.sub(r"/\*.*?\*/", "", Path(header).read_text(), flags=re.S)
    structs = {
        name: [re.sub(r"\[.*", "", member).replace("*", " ").split()[-1] for member in members(body)]
        for name, body in re.findall(r"^struct (\w+) \{(\s*size_t size;.*?)\};", text, re.S | re.M)
    }
    for name, (*_, last) in structs.items():
        yield (
            f"offsetof(struct {name}, {last}) + sizeof(((struct {name} *)0)->{last}) == sizeof(struct {name})",
            f"{name} ends in implicit padding; append a member named padding, or padding2 and so on",
        )
    for release in releases:
        for name, size, last in map(str.split, Path(release).read_text().splitlines()):
            for member in structs[name][structs[name].index(last) + 1 :]:
                if not member.startswith("padding"):
                    yield f"offsetof(struct {name}, {member}) >= {size}", f"{name}.{member} lies in a released size"


for condition, message in assertions(*sys.argv[1:]):
    print(f'_Static_assert({condition}, "{message}");')
