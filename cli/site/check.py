"""check.py DIRECTORY: every relative link of a site leads to a file and an anchor. MkDocs 1.4 checks no anchors."""

import sys
from html.parser import HTMLParser
from os.path import normpath
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.links: set[str] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.add(value)


def is_dead(pages: dict[Path, Page], source: Path, link: str) -> bool:
    url = urlsplit(link)
    if url.scheme or url.path.startswith("/"):
        return False
    target = Path(normpath(source.parent / unquote(url.path))) if url.path else source
    if target in pages:
        return unquote(url.fragment) not in pages[target].anchors
    return not target.exists()


def main() -> int:
    pages = {path: Page(path) for path in Path(sys.argv[1]).resolve().rglob("*.html")}
    dead = [
        f"{path}: dead link to {link}"
        for path, page in pages.items()
        for link in page.links
        if is_dead(pages, path, link)
    ]
    print(*sorted(dead), f"{len(pages)} pages, {len(dead)} dead links", sep="\n")
    return 1 if dead or not pages else 0


if __name__ == "__main__":
    sys.exit(main())
