# shellcheck shell=bash
# Shared helpers for the scripts in this directory. Source this file from the repository root.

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

# Puts Node.js 26 on PATH, unless it has that version or a later one. Distributions ship older ones.
use_node() {
  node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null || conda_install node nodejs=26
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
