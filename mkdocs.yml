site_name: ko-tui
site_description: Troubleshoot Kube-OVN networks
site_dir: build/site
use_directory_urls: false  # so that the pages also work without a web server
strict: true
exclude_docs: |
  *.py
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
  - How-to guides:
      - how-to/install.md
      - how-to/terminal-ui.md
      - how-to/trace.md
      - how-to/packet-loss.md
      - how-to/history.md
      - how-to/change.md
      - how-to/explain.md
      - how-to/snapshots.md
      - how-to/monitor.md
      - how-to/integrations.md
      - how-to/library.md
  - Reference:
      - reference/commands.md
      - reference/exit-status.md
      - reference/json.md
      - trace-json.md
      - kubectl-ko.md
      - ovn-for-humans.md
  - Behaviour and limits:
      - safety.md
      - details/connection.md
      - details/status.md
      - comparison.md
      - details/packet-loss.md
      - details/history.md
      - details/what-if.md
      - details/installs.md
      - size.md
  - Development:
      - architecture.md
      - development/tests.md
      - development/lab.md
