"""direct_write.py FILE PID: writes a page with io_submit(2), O_DIRECT and O_DSYNC, and then kills the process."""

import ctypes
import mmap
import os
import signal
import struct
import sys

IOCB_CMD_PWRITE = 1
PAGE = 4096

libaio = ctypes.CDLL("libaio.so")
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_DIRECT | os.O_DSYNC)
page = mmap.mmap(-1, PAGE)
page.write(b"durable")
address = ctypes.addressof(ctypes.c_char.from_buffer(page))
iocb = ctypes.create_string_buffer(struct.pack("16xH2xIQQ24x", IOCB_CMD_PWRITE, fd, address, PAGE))
request = ctypes.pointer(iocb)
context = ctypes.c_void_p()
event = ctypes.create_string_buffer(32)
one = ctypes.c_long(1)

assert libaio.io_setup(1, ctypes.byref(context)) == 0
assert libaio.io_submit(context, one, ctypes.byref(request)) == 1
assert libaio.io_getevents(context, one, one, event, None) == 1
assert struct.unpack("16xq8x", event) == (PAGE,)
os.kill(int(sys.argv[2]), signal.SIGKILL)
