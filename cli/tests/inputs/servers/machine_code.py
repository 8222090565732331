"""Executes instructions that Python does not use. Usage: machine_code.py polling|computing|cpuid"""

import ctypes, mmap, sys, threading, time

page = mmap.mmap(-1, 4096, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
count, flag = ctypes.c_uint64(), ctypes.c_uint8()


def execute(code):
    page.write(bytes.fromhex(code))
    address = ctypes.addressof(ctypes.c_char.from_buffer(page))
    function = ctypes.CFUNCTYPE(ctypes.c_uint32, ctypes.c_void_p, ctypes.c_void_p)(address)
    return function(ctypes.byref(count), ctypes.byref(flag))


def set_flag():
    time.sleep(0.5)
    flag.value = 1


if sys.argv[1] == "cpuid":
    # push rbx; mov eax, 1; cpuid; mov eax, ecx; pop rbx; ret
    assert execute("53 b801000000 0fa2 89c8 5b c3") & 1 << 30 == 0, "the processor lists rdrand"
else:
    threading.Thread(target=set_flag).start()
    if sys.argv[1] == "polling":
        # again: lock inc qword [rdi]; cmp byte [rsi], 0; je again; ret
        execute("f048ff07 803e00 74f7 c3")
    else:
        # mov ecx, 1 << 28; again: lock inc qword [rdi]; dec ecx; jnz again; ret
        execute("b900000010 f048ff07 ffc9 75f8 c3")
        assert not flag.value, "the computation was preempted"
print("all checks passed", file=sys.stderr)
