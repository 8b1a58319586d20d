"""Pins the order of the fields in each message.

    field_order.py MESSAGES.md          prints the order
    field_order.py MESSAGES.md FIELDS   compares it with released/fields.txt

The golden samples are filled by position, so they do not change when two fields of one type are swapped. The names in
node/wire/MESSAGES.md, which is generated from the schemas, do. Fields may be renamed or appended.
"""

import re
import sys

# The heading of a table, its name in the output, and its columns that list fields.
TABLES = {
    "## Between members": ("frame", [3]),
    "## Requests between members": ("request", [3, 4]),
    "## On the local socket": ("socket", [3]),
}


def read_order(path):
    order, table, columns = {}, "", []
    with open(path) as messages:
        for line in messages:
            table, columns = TABLES.get(line.split(":")[0].strip(), (table, columns))
            cells = [cell.strip() for cell in line.split("|")]
            if len(cells) < 2 or not cells[1].isdigit():
                continue
            for column in columns:
                names = re.findall(r"(?:^|, |[\[{])([a-z]\w*) ", cells[column])
                if len(names) > 1 and "README" not in cells[column]:
                    order[f"{table}.{cells[1]}.{column - 3}"] = names
    return order


def compare(order, path):
    with open(path) as released:
        for line in released:
            release, message, *old = line.split()
            new = order.get(message)
            if new is None:
                sys.exit(f"{message}: the message is missing")
            kept = {name for name in old if new.count(name) >= old.count(name)}
            expected = [name for name in old if name in kept]
            if [name for name in new if name in kept][: len(expected)] != expected:
                sys.exit(f"{message}: the fields of {release} were {' '.join(old)}, and now are {' '.join(new)}")


if __name__ == "__main__":
    if len(sys.argv) == 3:
        compare(read_order(sys.argv[1]), sys.argv[2])
    else:
        for message, names in read_order(sys.argv[1]).items():
            print(message, *names)
