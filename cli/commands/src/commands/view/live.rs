//! `stormglass view --live`: serves the playground on the loopback interface.
//!
//! Every path starts with a random token. Below it, `GET file` returns the watched scenario and
//! its code, `POST jobs` starts a [`Job`] and returns its number, `POST jobs/N` polls that job, and
//! `DELETE jobs/N` ends it. No request can supply code or write a file.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use format::{Overrides, ReadResult, Trust, read};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{ScenarioFile, read_scenario};
use oxhttp::Server;
use oxhttp::model::{Body, Request, Response, StatusCode};
use registry::Registry;
use serde_json::json;

use super::job::Job;

const REQUEST_BYTES_MAX: u64 = 4 << 20;
/// A job that has not been polled for this long belongs to a closed page.
const JOB_TIMEOUT: Duration = Duration::from_secs(5);

struct LiveServer {
    address: SocketAddr,
    token: String,
    registry: Registry,
    received: Trust,
    /// The path of this program. After a rebuild, jobs run the new protocol code.
    executable: PathBuf,
    file: Option<PathBuf>,
    /// The name that the user gave for `file`, which determines its trust.
    name: Option<PathBuf>,
    next_job: AtomicU64,
    jobs: Mutex<BTreeMap<String, Arc<Mutex<Job>>>>,
}

/// Prints the address of the playground, and serves it until the process is interrupted.
pub fn serve(
    out: Console,
    registry: &Registry,
    received: Trust,
    name: Option<&Path>,
    open: bool,
) -> Result<Exit, Error> {
    let file = name.map(|it| ScenarioFile::named(registry, received, None, it)).transpose()?;
    let file = file.map(|it| it.path);
    if let Some(file) = &file {
        if file.is_dir() || file == Path::new("-") {
            return Err(Error::usage(
                "`--live` takes one scenario file or the name of a built-in scenario",
            ));
        }
        read_scenario(registry, file)?;
    }
    let server =
        LiveServer::start(registry, received, file, name.map(Path::to_owned)).map_err(Error::io)?;
    let url = format!("http://{}/{}/", server.address, server.token);
    out.print(format_args!("{url}\n"));
    out.note("Open this address in a browser. Press Ctrl-C to stop.");
    if open {
        // Some openers return only when the browser exits.
        std::thread::spawn(move || {
            super::open_in_browser(Path::new(&url)).map_err(|it| out.report(it))
        });
    }
    loop {
        std::thread::park_timeout(JOB_TIMEOUT);
        lock(&server.jobs)
            .retain(|_, job| !job.try_lock().is_ok_and(|it| it.polled_at.elapsed() > JOB_TIMEOUT));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the Python modules and packages below a directory whose paths consist of these names.
fn find_modules(directory: &Path, names: &BTreeSet<&str>) -> Vec<PathBuf> {
    let mut modules = Vec::new();
    for name in names.iter().filter(|it| !it.is_empty()) {
        let package = directory.join(name);
        modules.extend([package.with_extension("py"), package.join("__init__.py")]);
        if package.is_dir() && !package.is_symlink() {
            modules.extend(find_modules(&package, names));
        }
    }
    modules.retain(|it| it.is_file());
    modules
}

/// Returns the path of a file relative to the directory of a scenario, with forward slashes.
fn relative_name(scenario: &Path, file: &Path) -> String {
    let absolute = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let scenario = absolute(scenario);
    let file = absolute(file);
    let mut directories = scenario.ancestors().skip(1).enumerate();
    let common = directories.find_map(|(depth, it)| Some((depth, file.strip_prefix(it).ok()?)));
    let (depth, relative) = common.unwrap_or((0, &file));
    "../".repeat(depth) + &relative.to_string_lossy().replace(MAIN_SEPARATOR, "/")
}

/// Returns the files that the strings of a scenario name, which include its data files.
fn quoted_files(scenario: &Path) -> Vec<PathBuf> {
    let text = frontend::files::read_data(scenario).unwrap_or_default();
    let paths = text.split('"').map(|it| scenario.with_file_name("").join(it));
    paths.filter(|it| it.is_file()).collect()
}

impl LiveServer {
    fn start(
        registry: &Registry,
        received: Trust,
        file: Option<PathBuf>,
        name: Option<PathBuf>,
    ) -> io::Result<Arc<LiveServer>> {
        // The HTTP library does not report the port that it gets, so find a free one first.
        let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let token = format!("{:016x}{:016x}", udp::entropy()?, udp::entropy()?);
        let server = Arc::new(LiveServer {
            address,
            token,
            registry: registry.clone(),
            received,
            executable: std::env::current_exe()?,
            file,
            name,
            next_job: AtomicU64::new(0),
            jobs: Mutex::default(),
        });
        let shared = server.clone();
        Server::new(move |request| shared.respond(request)).bind(address).spawn()?;
        Ok(server)
    }

    fn respond(&self, request: &mut Request<Body>) -> Response<Body> {
        let path = self.authorized_path(request);
        let (status, subtype, body) = match path.as_deref() {
            None => (
                StatusCode::FORBIDDEN,
                "plain",
                "use the address that `view --live` printed".to_owned(),
            ),
            Some("") => (StatusCode::OK, "html", playground::PAGE.to_owned()),
            Some(path) => match self.route(request, path) {
                Ok(body) => (StatusCode::OK, "plain", body),
                Err(error) => (StatusCode::BAD_REQUEST, "plain", error.to_string()),
            },
        };
        Response::builder()
            .status(status)
            .header("content-type", format!("text/{subtype}; charset=utf-8"))
            .header("cache-control", "no-store")
            .header("x-content-type-options", "nosniff")
            .header("x-frame-options", "DENY")
            .body(body.into())
            .expect("the headers should be valid")
    }

    /// Returns the files of code that the variants of a scenario name, and those that they may
    /// import, each with its text.
    fn code_files(&self, scenario: &Path) -> Vec<(PathBuf, String)> {
        let mut paths = Vec::from_iter(self.named_files(scenario));
        let roots =
            BTreeSet::from_iter(paths.iter().filter_map(|it| it.parent().map(Path::to_owned)));
        let mut files = Vec::new();
        while let Some(path) = paths.get(files.len()).cloned() {
            let text = frontend::files::read_data(&path).unwrap_or_default();
            let lines = text.lines().filter(|it| it.contains("import "));
            let is_separator = |it: char| !it.is_alphanumeric() && it != '_';
            let names = BTreeSet::from_iter(lines.flat_map(|it| it.split(is_separator)));
            for directory in roots.iter().map(PathBuf::as_path).chain(path.parent()) {
                let mut modules = find_modules(directory, &names);
                modules.retain(|it| !paths.contains(it));
                paths.extend(modules);
            }
            files.push((path, text));
        }
        files
    }

    /// Returns the files of code that the variants of a scenario name.
    fn named_files(&self, scenario: &Path) -> BTreeSet<PathBuf> {
        let mut sources = format::library_sources(&self.registry);
        // Without a permit, the parser lists the files instead of loading them.
        let file = sources.add(
            scenario.display().to_string(),
            read_scenario(&self.registry, scenario).unwrap_or_default(),
        );
        let ReadResult { variants, mut unloaded_files, .. } =
            read(&sources, file, &Overrides::default(), self.registry.entries());
        for variant in variants.iter().take(if unloaded_files.is_empty() { 0 } else { usize::MAX })
        {
            let overrides = Overrides {
                variant: Some(sources.add("variant", variant.name.as_str())),
                ..Overrides::default()
            };
            unloaded_files
                .extend(read(&sources, file, &overrides, self.registry.entries()).unloaded_files);
        }
        BTreeSet::from_iter(unloaded_files)
    }

    /// Returns the path after the token, unless the request comes from another site. The host
    /// reveals DNS rebinding.
    fn authorized_path(&self, request: &Request<Body>) -> Option<String> {
        let headers = request.headers();
        let address = self.address;
        let is_own = *headers.get("host")? == address.to_string()
            && headers.get("origin").is_none_or(|it| *it == format!("http://{address}"));
        if !is_own {
            return None;
        }
        request.uri().path().strip_prefix(&format!("/{}/", self.token)).map(str::to_owned)
    }

    fn route(&self, request: &mut Request<Body>, path: &str) -> io::Result<String> {
        match (request.method().as_str(), path.split_once('/').unwrap_or((path, ""))) {
            ("GET", ("file", "")) => {
                // An editor may replace the file in several steps, so a failed read is not an
                // error.
                let file = self.file.as_ref().and_then(|it| {
                    Some(json!({
                        "path": it.to_string_lossy(),
                        "text": read_scenario(&self.registry, it).ok()?,
                    }))
                });
                let mut code = Vec::new();
                let mut paths = vec![self.executable.clone()];
                if let Some(scenario) = &self.file {
                    paths.extend(quoted_files(scenario));
                    for (path, text) in self.code_files(scenario) {
                        code.push((relative_name(scenario, &path), text));
                        paths.push(path);
                    }
                }
                let modified =
                    |it: &PathBuf| format!("{:?}", it.metadata().and_then(|it| it.modified()).ok());
                let build = String::from_iter(paths.iter().map(modified));
                Ok(json!({ "file": file, "code": code, "build": build }).to_string())
            }
            ("POST", ("jobs", "")) => {
                let body = io::read_to_string(request.body_mut().take(REQUEST_BYTES_MAX))?;
                let job = Job::start(&self.executable, self.received, self.name.as_deref(), &body)?;
                let number = self.next_job.fetch_add(1, Ordering::Relaxed).to_string();
                lock(&self.jobs).insert(number.clone(), Arc::new(Mutex::new(job)));
                Ok(number)
            }
            ("POST", ("jobs", number)) => {
                let job = lock(&self.jobs)
                    .get(number)
                    .cloned()
                    .ok_or_else(|| io::Error::other("the request has expired"))?;
                Ok(lock(&job).poll())
            }
            ("DELETE", ("jobs", number)) => {
                Ok(lock(&self.jobs).remove(number).is_some().to_string())
            }
            _ => Err(io::ErrorKind::NotFound.into()),
        }
    }
}
