"""A live cluster, through the package ``kubernetes``.

The package merges kubeconfigs, loads credentials and TLS settings, and carries every request, every watch and the
handshake of every exec. The modules here add deadlines, cancellation, impersonation, typed decoding, the frames of an
exec, and credential plugins under the UI. None of them opens a connection or writes a kubeconfig.

May import ``access`` and the layers below it.
"""
