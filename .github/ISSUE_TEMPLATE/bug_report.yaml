name: Bug report
description: A wrong answer, a crash, or a screen that does not work
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        This report is public. Do not attach a kubeconfig or a snapshot that is not redacted, and check pasted output for names and addresses.
        To report a vulnerability, follow SECURITY.md instead.
  - type: input
    id: version
    attributes:
      label: Version of ko-tui
      description: The output of `ko-tui version`, and how you installed it (executable, krew or pipx).
    validations:
      required: true
  - type: input
    id: cluster
    attributes:
      label: Versions of Kube-OVN and Kubernetes
  - type: textarea
    id: seen
    attributes:
      label: What happened
      description: The command or the keys, and the output. After a crash, add the end of the `crash.log` that ko-tui names.
      render: text
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What you expected
      description: For a wrong verdict, state what real connections did, and the cause if you found it.
    validations:
      required: true
  - type: textarea
    id: snapshot
    attributes:
      label: Redacted snapshot
      description: |
        With a snapshot, we can repeat your command. Save it while the problem lasts: `ko-tui snapshot save public.kosnap --redact`.
        Read "What redaction keeps" in docs/snapshots.md. Then compress it with `gzip public.kosnap`, and drop the file here.
        Redaction changes names and addresses: use the new ones above, and keep the file that lists them private.
        If you cannot share a snapshot, say so.
