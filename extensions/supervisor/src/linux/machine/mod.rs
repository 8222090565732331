//! The environment of a network server: its namespaces, files and sockets. A machine outlives its
//! programs.

mod attributes;
mod fifos;
mod file_id;
mod files;
mod journal;
mod mapped;
mod mappings;
mod network;
mod page_cache;
mod root;
mod sockets;
mod tree;
mod undo;
mod unix_sockets;
mod writes;

use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use rustix::fs::{AtFlags, statat};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::Supervisor;
use super::sys::{self, namespaces, path_of};
use super::system_calls::Rejections;
use crate::linux::synced_part::SyncedPart;
use crate::{ASSERTIONS, Flow, FlowEvent, Loss, MachineOptions, Options};
use file_id::FileId;
use network::Network;
use page_cache::PageCache;

/// A handle to a simulated host. Its files are in memory, and the kernel frees them when the last
/// handle is dropped or this process dies.
#[derive(Clone)]
pub struct Machine(Rc<State>);

struct State {
    namespaces: Vec<File>,
    root: File,
    /// The device number of the machine's disk.
    device: u64,
    /// The device numbers of the volatile file systems, or `None` until a program boots the machine.
    volatile_devices: Cell<Option<[u64; root::VOLATILE.len()]>>,
    /// Whether a named pipe may exist. Only then must each `open` look at its file first.
    has_fifos: Cell<bool>,
    /// The inode of [`ASSERTIONS`].
    assertions: u64,
    mounts: Vec<[CString; 2]>,
    network: RefCell<Network>,
    cache: RefCell<PageCache>,
    rejections: Rejections,
}

/// The files of a machine that no longer runs. Any thread can copy them.
#[derive(Debug)]
pub struct Image {
    root: File,
    /// The namespaces keep the file system mounted.
    _namespaces: Vec<File>,
    modified: BTreeMap<FileId, u64>,
    has_fifos: bool,
}

impl Machine {
    /// Creates a machine with an empty `/data`.
    ///
    /// # Errors
    /// Fails if the host does not allow unprivileged user namespaces.
    pub fn new(options: &MachineOptions) -> io::Result<Machine> {
        // The supervisor holds a descriptor for every socket.
        let limit = getrlimit(Resource::Nofile);
        setrlimit(
            Resource::Nofile,
            Rlimit { current: limit.maximum.map(|it| it.min(1 << 16)), ..limit },
        )?;
        let (address, name) = options.hosts[options.index].clone();
        let mut command = Command::new("/bin/sh");
        namespaces::create_on_exec(command.env_clear().stdin(Stdio::piped()), name, address);
        let (namespaces, root) = sys::while_forking(|| {
            let mut shell = command.spawn()?;
            let open = |path: &str| File::open(format!("/proc/{}/{path}", shell.id()));
            let namespaces: io::Result<_> =
                ["ns/user", "ns/mnt", "ns/net", "ns/uts"].into_iter().map(open).collect();
            let root = open(&format!("root{}", namespaces::STAGING.to_string_lossy()));
            shell.kill().and_then(|()| shell.wait())?;
            io::Result::Ok((namespaces?, root?))
        })?;
        Ok(Machine(Rc::new(State {
            namespaces,
            device: root.metadata()?.dev(),
            volatile_devices: Cell::new(None),
            has_fifos: Cell::new(false),
            mounts: root::populate(&path_of(&root), options)?,
            assertions: tree::Entry::find(&root, Path::new(ASSERTIONS))?.metadata()?.ino(),
            root,
            network: RefCell::new(Network::new(
                address,
                options.hosts.iter().map(|it| it.0).collect(),
            )),
            cache: RefCell::default(),
            rejections: Rejections::default(),
        })))
    }

    /// Starts a program as process 1, in `/data`.
    ///
    /// # Errors
    /// Fails if the program cannot be executed or traced.
    pub fn spawn(&self, mut command: Command, options: Options) -> io::Result<Supervisor> {
        let descriptors = self.0.namespaces.iter().map(File::as_raw_fd).collect();
        let is_boot = self.0.volatile_devices.get().is_none();
        let emptied: &[_] = if is_boot { &root::VOLATILE } else { &[] };
        namespaces::enter_on_exec(&mut command, descriptors, emptied, self.0.mounts.clone());
        let supervisor = Supervisor::start(command, options, Some(self.clone()))?;
        if is_boot {
            let [first, second] = root::VOLATILE
                .map(|it| statat(&self.0.root, it, AtFlags::SYMLINK_NOFOLLOW).map(|it| it.st_dev));
            self.0.volatile_devices.set(Some([first?, second?]));
        }
        Ok(supervisor)
    }

    /// Returns the identity of a file, unless it belongs to the host.
    fn file_id(&self, device: u64, inode: u64) -> Option<FileId> {
        let volatile = self.0.volatile_devices.get().into_iter().flatten();
        let position = [self.0.device].into_iter().chain(volatile).position(|it| it == device)?;
        Some(FileId { device: FileId::DISK + position as u64, inode })
    }

    /// Advances the monotonic clock of the kernel's timers, and returns their next deadline, in
    /// nanoseconds.
    pub fn advance(&self, now: u64) -> Option<u64> {
        [self.cache().write_back(now), self.network().advance(now)].into_iter().flatten().min()
    }

    /// Returns whether a TCP port accepts connections from other machines.
    #[must_use]
    pub fn is_listening(&self, port: u16) -> bool {
        self.network().is_listening(port)
    }

    /// Returns whether a program has ever bound a port.
    #[must_use]
    pub fn has_served(&self) -> bool {
        self.network().has_served
    }

    /// Handles an event from the network. Returns whether it may have unblocked the program.
    pub fn receive(&self, flow: Flow, event: FlowEvent) -> bool {
        self.network().receive(flow, event)
    }

    /// Removes the next event for the network.
    #[must_use]
    pub fn transmit(&self) -> Option<(Flow, FlowEvent)> {
        self.network().outgoing.pop_front()
    }

    /// Keeps only the files.
    ///
    /// # Panics
    /// Panics if a program is running, or if this handle has a clone.
    #[must_use]
    pub fn into_image(self) -> Image {
        let State { root, namespaces, cache, has_fifos, .. } =
            Rc::into_inner(self.0).expect("the machine should have no other handle");
        Image {
            root,
            _namespaces: namespaces,
            modified: cache.into_inner().modified,
            has_fifos: has_fifos.get(),
        }
    }

    /// Copies the disk of an image to a new machine. The copies are durable.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn restore(&self, image: &Image) -> io::Result<()> {
        let inodes = tree::copy_tree(&image.root, &self.0.root)?;
        let times = inodes.iter().filter_map(|(old, new)| {
            Some((FileId::on_disk(*new), *image.modified.get(&FileId::on_disk(*old))?))
        });
        self.cache().modified.extend(times);
        self.0.has_fifos.set(image.has_fifos);
        Ok(())
    }

    /// Returns the losses of the files that a program has read for the first time since they
    /// occurred. Each is returned once.
    #[must_use]
    pub fn take_read_losses(&self) -> Vec<Loss> {
        std::mem::take(&mut self.cache().read_losses)
    }

    /// Flips a bit in a random file at or below `path`, or truncates that file. Returns the file
    /// and the offset, unless all files are empty.
    ///
    /// The offset is that of a byte other than zero, because many files are mostly preallocated.
    ///
    /// # Errors
    /// Fails if the path does not exist.
    pub fn corrupt(
        &self,
        path: &Path,
        truncates: bool,
        seed: u64,
    ) -> io::Result<Option<(PathBuf, u64)>> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let path = Path::new("/data").join(path);
        let mut below = |count: usize| rng.next_u64() as usize % count.max(1);
        let directory = tree::Entry::find(&self.0.root, &path)?.directory;
        let mut files =
            tree::list(&path_of(&directory), Path::new(path.file_name().unwrap_or_default()))?;
        files.retain(|it| it.1.dev() == self.0.device && it.1.is_file() && it.1.len() > 0);
        let Some((name, metadata)) = files.get(below(files.len())) else { return Ok(None) };
        let source = path_of(&directory).join(name);
        let mut cache = self.cache();
        let bytes = fs::read(&source)?;
        let file = page_cache::reopen(&File::open(&source)?)?;
        let mut offsets = (0..bytes.len()).filter(|it| bytes[*it] != 0);
        let position = below(offsets.clone().count());
        let offset = offsets.nth(position).unwrap_or(0);
        if truncates {
            file.set_len(offset as u64)?
        } else {
            file.write_all_at(&[bytes[offset] ^ 1 << below(8)], offset as u64)?
        }
        cache.sync(SyncedPart::whole_file(metadata.ino()), u64::MAX);
        Ok(Some((path.with_file_name(name), offset as u64)))
    }

    /// Discards all sockets, the volatile file systems and a random part of the unsynced changes. No
    /// program may be running.
    ///
    /// # Errors
    /// Fails if a file cannot be changed.
    pub fn lose_power(&self, seed: u64) -> io::Result<Vec<Loss>> {
        self.network().reset();
        self.0.volatile_devices.set(None);
        self.cache().modified.retain(|file, _| file.is_on_disk());
        self.cache().lose_power(&self.0.root, &mut ChaCha8Rng::seed_from_u64(seed))
    }

    pub(super) fn rejections(&self) -> Rejections {
        Rc::clone(&self.0.rejections)
    }

    pub(super) fn network(&self) -> RefMut<'_, Network> {
        self.0.network.borrow_mut()
    }

    pub(super) fn cache(&self) -> RefMut<'_, PageCache> {
        self.0.cache.borrow_mut()
    }
}
