"""What happens to one connection, and to many.

A connection is plain data: for each endpoint, the hops of the request and of the reply (``connection.data``).
A hop (``hops``) is one decision about a packet. It has an effect, such as "passes" or "stops", and a basis:
read, assumed, or observed with real packets. Data flows once through five steps.

1. Resolve. ``trace.plan`` turns names into the first packet.
2. Walk. A leg is one pass through OVN: ``trace.run`` traces its tables, and ``diagnosis.places`` visits the ports,
   nodes, meters and exits around them. ``connection.logical_walk`` joins legs to a path, and assumes that each host
   does what its objects request. Where hosts can be read, ``connection.walk`` replaces these assumptions with
   their routes, firewalls, OpenFlow and sockets.
3. Judge. ``connection.judge`` gives the outcome: that of real packets, else the first hop that stops, else the
   first that is in doubt or was not read. It reads no texts and no keys.
4. Explain. Rules in ``diagnosis`` name the cause of a hop, and ``connection.explanation`` words the result.
5. Render. The shell, the screen and JSON list the hops, whatever their part. A snapshot saves what the walk reads.

To add a kind of hop in or around OVN, see ``diagnosis.places``. For one in a kernel, call ``PathRecord.add`` in
``connection.kernel``. The package ``reach`` walks one example for each set of connections that end alike.

May import ``network`` and the layers below it.
"""
