# build.sh appends the navigation.
site_name: Shoal
docs_dir: pages
site_dir: html
use_directory_urls: false
theme:
  name: material
  font: false # It would come from another server.
extra_css: [site.css]
markdown_extensions:
  - pymdownx.superfences # for code in list items
  - pymdownx.highlight:
      pygments_lang_class: true # for site.css
  - sane_lists # An interrupted list keeps its numbers.
  - toc:
      permalink: true
nav:
  - Overview: README.md
  - Contents: manual/index.md
