"""Usage: fail-system-call.py CALL ERRNO PROGRAM [ARGUMENT...]

Executes a program under a seccomp filter that makes one system call fail. `pidfd_open_flags` fails pidfd_open only if
it has flags, as Linux 5.3 to 5.9 do.
"""

import ctypes
import errno
import os
import struct
import sys

# These calls have the same numbers on x86-64 and AArch64.
NUMBERS = {"pidfd_send_signal": 424, "pidfd_open": 434, "pidfd_open_flags": 434, "clone3": 435, "close_range": 436}
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x00050000
NUMBER_OFFSET, SECOND_ARGUMENT_OFFSET = 0, 24
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2

call, error, *command = sys.argv[1:]
on_match = [(RETURN, 0, 0, FAIL | getattr(errno, error))]
if call == "pidfd_open_flags":
    on_match = [(LOAD, 0, 0, SECOND_ARGUMENT_OFFSET), (JUMP_IF_EQUAL, 1, 0, 0), *on_match]
program = [
    (LOAD, 0, 0, NUMBER_OFFSET),
    (JUMP_IF_EQUAL, 0, len(on_match), NUMBERS[call]),
    *on_match,
    (RETURN, 0, 0, ALLOW),
]

code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
header = ctypes.create_string_buffer(struct.pack("HP", len(program), ctypes.addressof(code)))
prctl = ctypes.CDLL(None, use_errno=True).prctl
prctl.argtypes = [ctypes.c_int] + [ctypes.c_ulong] * 4
if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.addressof(header), 0, 0):
    sys.exit(f"cannot install the filter: {os.strerror(ctypes.get_errno())}")
os.execvp(command[0], command)
