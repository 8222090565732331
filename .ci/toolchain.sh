# shellcheck shell=bash
# Shared helpers for the scripts in this directory. Source this file from the repository root.

# conda-forge's Rust version, used for cross targets when rustup cannot provide them.
CONDA_RUST=1.94.0

# Installs conda-forge packages into target/tools/NAME and prepends that directory to PATH.
# Usage: conda_install NAME PACKAGE...
conda_install() {
  local prefix="${STORMGLASS_TOOLS:-$PWD/target/tools}/$1"
  shift
  if [ "$(cat "$prefix/.packages" 2>/dev/null)" != "$*" ]; then
    if ! command -v micromamba >/dev/null; then
      echo "error: cannot install $*: install it yourself, or install micromamba" >&2
      return 1
    fi
    micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "$@" >&2
    echo "$*" >"$prefix/.packages"
  fi
  PATH="$prefix/bin:$PATH"
}

# Puts a toolchain with the standard library for a target on PATH. Prefers rustup.
# Usage: use_target TRIPLE
use_target() {
  rustup target add "$1" >/dev/null 2>&1 || conda_install "rust-$1" "rust=$CONDA_RUST" "rust-std-$1=$CONDA_RUST"
}

# Provides the source of the standard library for the toolchain that `use_target` has selected.
use_library_source() {
  [ -d "$(rustc --print sysroot)/lib/rustlib/src" ] || rustup component add rust-src >/dev/null 2>&1 ||
    conda_install rust-wasm-source "rust=$CONDA_RUST" "rust-std-wasm32-unknown-unknown=$CONDA_RUST" "rust-src=$CONDA_RUST"
}

# Selects a Rust version such as 1.89. Prefers rustup.
# Usage: use_rust VERSION
use_rust() {
  if rustup toolchain install "$1" --profile minimal --no-self-update >/dev/null 2>&1; then
    export RUSTUP_TOOLCHAIN="$1"
  else
    conda_install "rust-$1" "rust=$1.*"
  fi
}

# Installs Debian packages unless a command already exists.
# Usage: apt_install COMMAND PACKAGE...
apt_install() {
  command -v "$1" >/dev/null && return
  shift
  local apt=(apt-get)
  [ "$(id -u)" = 0 ] || apt=(sudo apt-get)
  "${apt[@]}" update -qq >&2
  "${apt[@]}" install -qq --yes --no-install-recommends "$@" >&2
}

# Runs npm with the given arguments for the trace viewer, and then for the playground.
npm_pages() {
  local page
  for page in viz/page extensions/playground/page; do
    (cd "$page" && npm --silent "$@") || return
  done
}
