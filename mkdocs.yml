site_name: ko-tui
site_description: Troubleshoot Kube-OVN networks
site_dir: build/site
use_directory_urls: false  # so that the pages also work without a web server
strict: true
exclude_docs: |
  *.py
  *.toml
  __pycache__/
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: mkdocs
  color_mode: auto
  highlightjs: false  # it would be loaded from the internet
markdown_extensions:
  - toc: {permalink: true, toc_depth: 3}
nav:
  - Overview: index.md
  - Tutorial: tutorial.md
  - Guides:
      - install.md
      - keys.md
      - on-call.md
      - trace.md
      - packet.md
      - snapshots.md
      - integrations.md
  - safety.md
  - limits.md
  - Reference:
      - reference/commands.md
      - reference/json.md
      - ovn-for-humans.md
  - architecture.md
