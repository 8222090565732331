//! The system calls at which a thread stops. The kernel executes all others directly.

use std::io;

use libc::*;

use super::contention::LOCK_COMMANDS;
use super::thread::Thread;

/// The flags with which `open` can change a file.
pub const WRITING_FLAGS: c_int = O_WRONLY | O_RDWR | O_CREAT | O_TRUNC;

type Calls = &'static [(c_long, &'static str)];

macro_rules! calls {
    ($($name:ident)*) => { &[$(($name, stringify!($name))),*] };
}

/// Calls that fail with `ENOSYS`, because they depend on real time. Most programs have a fallback.
pub const UNSUPPORTED: Calls = calls! { SYS_io_uring_setup SYS_io_setup SYS_timer_create SYS_futex_waitv SYS_adjtimex SYS_clock_adjtime };
const EMULATED: Calls = calls! {
    SYS_futex SYS_sched_yield SYS_nanosleep SYS_clock_nanosleep SYS_clock_gettime SYS_gettimeofday SYS_time
    SYS_alarm SYS_setitimer SYS_timerfd_create SYS_timerfd_settime SYS_timerfd_gettime
    SYS_read SYS_readv SYS_recvfrom SYS_recvmsg SYS_recvmmsg SYS_accept SYS_accept4
    SYS_write SYS_writev SYS_sendto SYS_sendmsg SYS_sendmmsg SYS_sendfile
    SYS_poll SYS_ppoll SYS_select SYS_pselect6 SYS_epoll_wait SYS_epoll_pwait SYS_epoll_pwait2
    SYS_getrandom SYS_getcpu SYS_sched_getaffinity SYS_rseq SYS_getrusage SYS_times SYS_sysinfo
    SYS_kill SYS_tkill SYS_tgkill SYS_pidfd_send_signal SYS_pause SYS_rt_sigsuspend SYS_rt_sigtimedwait
    SYS_rt_sigqueueinfo SYS_rt_tgsigqueueinfo SYS_signalfd SYS_signalfd4 SYS_pidfd_open
    SYS_sched_setaffinity SYS_setpgid SYS_setsid SYS_getpgid SYS_getpgrp
    SYS_wait4 SYS_waitid SYS_exit SYS_exit_group
};
/// The further calls of a program on a machine.
const MACHINE: Calls = calls! {
    SYS_socket SYS_bind SYS_listen SYS_connect SYS_getsockname SYS_getpeername SYS_getsockopt SYS_setsockopt
    SYS_open SYS_openat SYS_openat2 SYS_creat SYS_stat SYS_lstat SYS_fstat SYS_newfstatat SYS_statx SYS_statfs SYS_fstatfs
    SYS_pwrite64 SYS_pwritev SYS_pwritev2 SYS_splice SYS_copy_file_range SYS_truncate SYS_ftruncate SYS_fallocate
    SYS_fsync SYS_fdatasync SYS_sync SYS_syncfs SYS_msync SYS_utimensat
    SYS_mkdir SYS_mkdirat SYS_rmdir SYS_unlink SYS_unlinkat SYS_rename SYS_renameat SYS_renameat2
    SYS_link SYS_linkat SYS_symlink SYS_symlinkat SYS_mknod SYS_mknodat
    SYS_flock SYS_semop SYS_semtimedop SYS_semctl SYS_msgrcv SYS_msgsnd
};
/// The calls that change the permissions of a machine's file.
pub const PERMISSIONS: Calls = calls! { SYS_chmod SYS_fchmod SYS_fchmodat SYS_fchmodat2 };
/// The calls with which a program without a machine changes a file by its path, apart from `open`.
const GUARDED: Calls = calls! {
    SYS_creat SYS_openat2 SYS_truncate SYS_chmod SYS_fchmodat SYS_fchmodat2 SYS_utime SYS_utimes SYS_utimensat
    SYS_mkdir SYS_mkdirat SYS_rmdir SYS_unlink SYS_unlinkat SYS_rename SYS_renameat SYS_renameat2
    SYS_link SYS_linkat SYS_symlink SYS_symlinkat SYS_mknod SYS_mknodat SYS_chdir
};
/// The calls with which a program on a machine may poll for the work of another process. They stop
/// only so that they count toward the time slice.
pub const POLLED: Calls = calls! {
    SYS_access SYS_faccessat SYS_faccessat2 SYS_readlink SYS_readlinkat SYS_chdir SYS_getppid SYS_pread64
    SYS_msgctl SYS_shmget SYS_semget
};
/// The other calls that can block. On a machine, `fcntl` is emulated if it takes a lock.
const BLOCKING: Calls = calls! { SYS_fcntl SYS_mq_timedreceive SYS_mq_timedsend };

pub fn contains(calls: Calls, number: c_long) -> bool {
    calls.iter().any(|it| it.0 == number)
}

/// Returns the name of a system call that can block or is unsupported.
pub fn name(number: c_long) -> Option<&'static str> {
    let mut all = [UNSUPPORTED, EMULATED, MACHINE, BLOCKING].into_iter().flatten();
    all.find(|it| it.0 == number).map(|it| &it.1["SYS_".len()..])
}

/// Installs the filter in a new program. Before `exec`, it would keep the child from reporting an
/// error.
pub fn install(thread: &Thread, has_machine: bool) -> io::Result<()> {
    let program = program(has_machine);
    let start = thread.scratch() - 8 * program.len() as u64;
    thread.id.write_words(start, &[&program[..], &[program.len() as u64, start]].concat());
    match thread.execute_next(SYS_seccomp, &[SECCOMP_SET_MODE_FILTER.into(), 0, thread.scratch()]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error as c_int)),
    }
}

/// Returns the instructions of the filter, each in the layout of a `sock_filter`.
fn program(has_machine: bool) -> Vec<u64> {
    let instruction = |code: u32, operand: u32, skip: u64| {
        u64::from(code) | skip << 24 | u64::from(operand) << 32
    };
    // The offsets of the call number and of the second to fourth argument in `seccomp_data`.
    let [load_number, load_second, load_third, load_fourth] =
        [0, 24, 32, 40].map(|offset| instruction(BPF_LD | BPF_W | BPF_ABS, offset, 0));
    let skip_unless = |call: c_long, count| instruction(BPF_JMP | BPF_JEQ, call as u32, count);
    let [allow, stop] =
        [SECCOMP_RET_ALLOW, SECCOMP_RET_TRACE].map(|action| instruction(BPF_RET, action, 0));
    let further = if has_machine {
        [MACHINE, PERMISSIONS, POLLED].concat()
    } else {
        [calls!(SYS_getpid), GUARDED].concat()
    };
    let mut filter = vec![load_number];
    for (call, _) in [EMULATED, &further, UNSUPPORTED].concat() {
        filter.extend([skip_unless(call, 1), stop]);
    }
    if has_machine {
        let skip_unless_shared = instruction(BPF_JMP | BPF_JSET, MAP_SHARED as u32, 1);
        filter.extend([skip_unless(SYS_mmap, 4), load_fourth, skip_unless_shared, stop, allow]);
        let skip_unless_writable = instruction(BPF_JMP | BPF_JSET, PROT_WRITE as u32, 1);
        filter.extend([skip_unless(SYS_mprotect, 4), load_third]);
        filter.extend([skip_unless_writable, stop, allow]);
        let commands = LOCK_COMMANDS.as_flattened();
        filter.extend([skip_unless(SYS_fcntl, 1 + 2 * commands.len() as u64), load_second]);
        for &command in commands {
            filter.extend([skip_unless(command.into(), 1), stop]);
        }
    } else {
        let skip_unless_writing = instruction(BPF_JMP | BPF_JSET, WRITING_FLAGS as u32, 1);
        for (call, load_flags) in [(SYS_open, load_second), (SYS_openat, load_third)] {
            filter.extend([skip_unless(call, 4), load_flags, skip_unless_writing, stop, allow]);
        }
    }
    filter.push(allow);
    filter
}
