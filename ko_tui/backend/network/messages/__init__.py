"""What the components have reported about an object: conditions, events and log lines. No message has to be known.

``entries`` joins the lines of one failure, ``mentions`` links texts and objects, and ``collect`` reads the sources.

May import ``network`` and the layers below it.
"""
