// A complete shared library, as constant data. See elf(5) for its structures.
.pushsection .rodata.stormglass_vdso, "a"
.balign 8
.globl STORMGLASS_VDSO
STORMGLASS_VDSO:
.Lstart:
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0    // ELF, 64 bits, little-endian
    .quad 0
    .short 3, 62                                // ET_DYN, EM_X86_64
    .long 1
    .quad 0, .Lsegments - .Lstart, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0                  // two segments and no sections
.Lsegments:
    .long 1, 5                                  // PT_LOAD, readable and executable
    .quad 0, 0, 0, {page}, {page}, {page}
    .long 2, 4                                  // PT_DYNAMIC, readable
    .quad .Ldynamic - .Lstart, .Ldynamic - .Lstart, .Ldynamic - .Lstart
    .quad .Lsymbols - .Ldynamic, .Lsymbols - .Ldynamic, 8
.Ldynamic:
    .quad 4, .Lhash - .Lstart                   // DT_HASH
    .quad 5, .Lnames - .Lstart                  // DT_STRTAB
    .quad 6, .Lsymbols - .Lstart                // DT_SYMTAB
    .quad 10, .Lread - .Lnames                  // DT_STRSZ
    .quad 11, 24                                // DT_SYMENT
    .quad 14, 1                                 // DT_SONAME
    .quad 0x6ffffff0, .Lversions - .Lstart      // DT_VERSYM
    .quad 0x6ffffffc, .Lversion - .Lstart       // DT_VERDEF
    .quad 0, 0
.Lsymbols:
    .zero 24
.irp function, clock_gettime, gettimeofday, time
    .long .Lname_\function - .Lnames
    .short 0x12, 1                              // a global function that is defined here
    .quad .Lcode_\function - .Lstart, 0
.endr
.Lhash:
    .long 1, 4, 1, 0, 2, 3, 0                   // one bucket, whose chain has all symbols
.Lversions:
    .short 0, 2, 2, 2
.Lversion:
    .short 1, 0, 2, 1                           // version 2, which has one name
    .long 0x3ae75f6, 20, 0                      // the hash of that name
    .long .Lname_version - .Lnames, 0
.Lnames:
    .byte 0
    .asciz "linux-vdso.so.1"
.Lname_version:
    .asciz "LINUX_2.6"
.irp function, clock_gettime, gettimeofday, time
.Lname_\function:
    .asciz "__vdso_\function"
.endr

// Returns the seconds of the clock `ecx` in `rax`, and its nanoseconds in `rdx`. Periodically makes the system call
// `eax` instead, and returns from the caller.
.Lread:
    lea r8, [rip + .Lclocks]
    inc qword ptr [r8 + 16]
    cmp qword ptr [r8 + 16], {reads_per_call}
    jae .Lsystem_call
    movabs rax, {uptime}
.irp wall_clock, 0, 5, 11                       // CLOCK_REALTIME, CLOCK_REALTIME_COARSE, CLOCK_TAI
    cmp ecx, \wall_clock
    cmove rax, [r8 + 8]
.endr
    add qword ptr [r8], {read_time}
    add rax, [r8]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret
.Lsystem_call:
    mov qword ptr [r8 + 16], 0
    pop rcx
    syscall
    ret

.Lcode_clock_gettime:
    mov eax, 228
    mov ecx, edi
    call .Lread
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret

.Lcode_gettimeofday:
    mov eax, 96
    xor ecx, ecx
    call .Lread
    test rdi, rdi
    jz .Ltime_zone
    mov [rdi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov [rdi + 8], rax
.Ltime_zone:
    xor eax, eax
    mov rdi, rsi
    jmp .Lstore

.Lcode_time:
    mov eax, 201
    xor ecx, ecx
    call .Lread
.Lstore:
    test rdi, rdi
    jz .Lreturn
    mov [rdi], rax
.Lreturn:
    ret

.org .Lstart + {page}
.Lclocks:
.popsection
