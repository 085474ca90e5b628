"""The causes of packet loss in a tunnel: devices, routes and IPsec.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
