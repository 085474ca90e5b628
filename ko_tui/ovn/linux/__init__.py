"""What the network stack of Linux does with a packet, from the output of its tools."""
