# shellcheck shell=bash
# Sourced by scripts/up and scripts/test: installs dependencies and builds the checkout.
# It installs only what is missing, and installs system packages only as root or with
# passwordless sudo.

NODE_MAJOR=20
NODE_MINOR=19

say() { printf '%s\n' "$*" >&2; }
die() {
  say "$*"
  exit 1
}
have() { command -v "$1" >/dev/null 2>&1; }
sha256() { if have sha256sum; then sha256sum "$@"; else shasum -a 256 "$@"; fi; }

check_node() {
  local version major minor
  have node || die "Node.js >= $NODE_MAJOR.$NODE_MINOR is missing: https://nodejs.org/en/download"
  version=$(node --version)
  version=${version#v}
  major=${version%%.*}
  minor=${version#*.}
  minor=${minor%%.*}
  if ((major < NODE_MAJOR || (major == NODE_MAJOR && minor < NODE_MINOR))); then
    die "Node.js $version is too old, >= $NODE_MAJOR.$NODE_MINOR is needed:" \
      "https://nodejs.org/en/download"
  fi
  have npm || die "npm is missing; it comes with Node.js: https://nodejs.org/en/download"
}

package_manager() {
  local name
  for name in apt-get dnf apk brew; do
    if have "$name"; then
      printf %s "$name"
      return
    fi
  done
}

# package_of MANAGER TOOL: prints the name of the package that provides the tool.
package_of() {
  case "$1:$2" in
    apt-get:softhsm2-util) printf softhsm2 ;;
    *:softhsm2-util) printf softhsm ;;
    *:pkcsslotd) printf opencryptoki ;;
    *:pkcs11-tool) printf opensc ;;
    apt-get:p11-kit-client.so) printf p11-kit-modules ;;
    *:p11-kit-client.so) printf p11-kit-server ;;
    apt-get:pkcs11-engine) printf libengine-pkcs11-openssl ;;
    *:pkcs11-engine) printf openssl-pkcs11 ;;
    apt-get:openssl.h) printf libssl-dev ;;
    apk:openssl.h) printf openssl-dev ;;
    *:openssl.h) printf openssl-devel ;;
    apt-get:apache2) printf apache2-bin ;;
    apt-get:pkcs11.h) printf libp11-kit-dev ;;
    apk:pkcs11.h) printf p11-kit-dev ;;
    brew:pkcs11.h) printf p11-kit ;;
    *:pkcs11.h) printf p11-kit-devel ;;
    apt-get:p11tool) printf gnutls-bin ;;
    *:p11tool) printf gnutls-utils ;;
    apt-get:certutil) printf libnss3-tools ;;
    *:certutil) printf nss-tools ;;
    apt-get:ssh) printf openssh-client ;;
    *:ssh) printf openssh-clients ;;
    *:sshd) printf openssh-server ;;
    apt-get:jdk) printf default-jdk-headless ;;
    apk:jdk) printf openjdk17-jdk ;;
    brew:jdk) printf openjdk ;;
    *:jdk) printf java-17-openjdk-devel ;;
    dnf:aws) printf awscli2 ;;
    apk:aws) printf aws-cli ;;
    *:aws) printf awscli ;;
    dnf:g++) printf gcc-c++ ;;
    brew:g++ | brew:make) printf gcc ;;
    brew:python3) printf python ;;
    apt-get:musl-gcc) printf musl-tools ;;
    apt-get:etcd) printf etcd-server ;;
    apt-get:etcdctl) printf etcd-client ;;
    apk:etcdctl) printf etcd-ctl ;;
    *:etcdctl) printf etcd ;;
    dnf:ip) printf iproute ;;
    *:ip) printf iproute2 ;;
    *:nft) printf nftables ;;
    dnf:ps) printf procps-ng ;;
    *:ps) printf procps ;;
    dnf:faketime | apk:faketime | brew:faketime) printf libfaketime ;;
    *:mvn) printf maven ;;
    *:bwrap) printf bubblewrap ;;
    apk:boto3) printf py3-boto3 ;;
    *:boto3) printf python3-boto3 ;;
    apk:pytest | apk:cryptography) printf 'py3-%s' "$2" ;;
    *:pytest | *:cryptography) printf 'python3-%s' "$2" ;;
    apk:man) printf mandoc ;;
    *:man) printf man-db ;;
    *) printf %s "$2" ;;
  esac
}

# An explicit module is enough, because distributions package the module and the tool separately.
have_softhsm() {
  [[ -n ${KEYSPAN_HSM_MODULE:-} ]] && return 0
  [[ -x $(command -v softhsm2-util) ]]
}

# On Ubuntu, `chromium-browser` may be only a script that tells the user to install a snap.
have_chrome() {
  have google-chrome || have google-chrome-stable || have chromium ||
    chromium-browser --version >/dev/null 2>&1
}

# Version 1 of the AWS CLI does not count, and may come first on the PATH.
have_aws() {
  local path
  while read -r path; do
    [[ $("$path" --version 2>/dev/null </dev/null) != aws-cli/2.* ]] || return 0
  done < <(type -aP aws)
  return 1
}

# Tests always use the system's Python, even if another one comes first on the PATH.
have_python() { /usr/bin/python3 -c "import $1" >/dev/null 2>&1; }

# Checks whether the system library directories contain a file whose path ends with $1.
have_library() {
  [[ -n $(find /usr/lib /usr/lib64 -path "*/$1" -print -quit 2>/dev/null) ]]
}

# `java` alone may be only a runtime, which can neither generate keys nor compile source files.
have_jdk() { have java && have javac && have keytool; }

missing_tools() {
  local tool
  for tool in "$@"; do
    case $tool in
      softhsm2-util) have_softhsm || printf '%s ' "$tool" ;;
      p11-kit-client.so) have_library p11-kit-client.so || printf '%s ' "$tool" ;;
      openssl.h) [[ -f /usr/include/openssl/evp.h ]] || printf '%s ' "$tool" ;;
      pkcs11.h) [[ -f /usr/include/p11-kit-1/p11-kit/pkcs11.h ]] || printf '%s ' "$tool" ;;
      pkcs11-provider) have_library 'ossl-modules/pkcs11.so' || printf '%s ' "$tool" ;;
      pkcs11-engine) have_library 'engines*/pkcs11.so' || printf '%s ' "$tool" ;;
      sshd | nginx | ip | nft | haproxy | apache2 | pkcsslotd)
        have "$tool" || [[ -x /usr/sbin/$tool ]] || printf '%s ' "$tool"
        ;;
      jdk) have_jdk || printf '%s ' "$tool" ;;
      aws) have_aws || printf '%s ' "$tool" ;;
      chromium) have_chrome || printf '%s ' "$tool" ;;
      boto3 | pytest | cryptography) have_python "$tool" || printf '%s ' "$tool" ;;
      g++) have g++ || have c++ || printf '%s ' "$tool" ;;
      *) have "$tool" || printf '%s ' "$tool" ;;
    esac
  done
}

# list_test_tools RUN: prints the tools that the quick run, the slow run or all need on this system.
list_test_tools() {
  local kind tool
  while read -r kind tool _; do
    [[ $kind == quick || ($kind == slow && $1 != quick) ]] || continue
    case $tool in
      pkcsslotd) have apt-get || continue ;;
      musl-gcc) [[ $OSTYPE == linux-gnu* ]] || continue ;;
      bwrap | ip | nft | haproxy | apache2 | valgrind) [[ $OSTYPE == linux* ]] || continue ;;
    esac
    printf '%s\n' "$tool"
  done <scripts/test-tools.txt
}

# install_tools TOOL...: installs the missing tools. If it lacks the privileges, it prints the
# command that would install them and exits with 1.
install_tools() {
  local manager tool missing
  # `prefix` is never empty, because older versions of bash treat an empty array as unset
  local -a packages=() install=() prefix=(env DEBIAN_FRONTEND=noninteractive)
  missing=$(missing_tools "$@")
  [[ -z $missing ]] && return 0
  manager=$(package_manager)
  [[ -n $manager ]] || die "Install these tools, then try again: $missing"
  for tool in $missing; do packages+=("$(package_of "$manager" "$tool")"); done
  case $manager in
    apt-get) install=(apt-get install -y --no-install-recommends "${packages[@]}") ;;
    dnf) install=(dnf install -y "${packages[@]}") ;;
    apk) install=(apk add "${packages[@]}") ;;
    brew) install=(brew install "${packages[@]}") ;;
  esac
  if [[ $manager != brew && $(id -u) -ne 0 ]]; then
    have sudo && sudo -n true 2>/dev/null || die "Run this, then try again: sudo ${install[*]}"
    prefix=(sudo -n "${prefix[@]}")
  fi
  if [[ $manager == apt-get ]]; then
    read_package_lists
    if [[ $missing == *pkcs11-provider* ]] && ! apt-cache show pkcs11-provider >/dev/null 2>&1; then
      install_backport pkcs11-provider "${prefix[@]}"
      install_tools "$@"
      return
    fi
  fi
  quietly "installing ${packages[*]}" "${prefix[@]}" "${install[@]}"
}

# install_if_offered TOOL...: installs the missing tools that the package manager has, if it may.
install_if_offered() {
  local tool
  for tool in $(missing_tools "$@"); do
    is_offered "$tool" && (install_tools "$tool") && continue
    say "keyspan: $tool cannot be installed here, so the tests that need it are skipped"
  done
}

# Asks before installing, because on Ubuntu apt would install a snap's stub for `chromium`.
is_offered() {
  have apt-get || return 0
  # a fresh container has no package lists yet
  [[ -n $(apt-cache madison bash) ]] || (read_package_lists) || return
  [[ $(LC_ALL=C apt-cache policy "$(package_of apt-get "$1")") == *'Candidate: '[0-9]* ]]
}

read_package_lists() {
  local -a prefix=(env)
  [[ $(id -u) -eq 0 ]] || prefix=(sudo -n)
  quietly "reading the package lists" "${prefix[@]}" apt-get update
}

# install_backport PACKAGE PREFIX...: installs a package from Debian's backports, without adding
# them to the system's package sources.
install_backport() {
  local package=$1 place codename
  shift
  place=$(mktemp -d "${TMPDIR:-/tmp}/keyspan-backports.XXXXXX")
  codename=$(. /etc/os-release && printf %s "$VERSION_CODENAME")
  printf 'deb [signed-by=%s] http://deb.debian.org/debian %s-backports main\n' \
    /usr/share/keyrings/debian-archive-keyring.gpg "$codename" >"$place/sources.list"
  local -a apt=(apt-get -o "Dir::Etc::sourcelist=$place/sources.list"
    -o Dir::Etc::sourceparts=/dev/null -o "Dir::State::lists=$place/lists"
    -o "Dir::Cache=$place/cache")
  mkdir -p "$place/lists/partial" "$place/cache/archives/partial"
  chmod 755 "$place"
  quietly "reading Debian's backports" "$@" "${apt[@]}" update
  quietly "installing $package" "$@" "${apt[@]}" install -y --no-install-recommends "$package"
  "$@" rm -rf "$place"
}

# quietly WHAT COMMAND...: prints WHAT, runs the command, and shows its output only if it fails.
quietly() {
  local what=$1 log
  shift
  log=$(mktemp "${TMPDIR:-/tmp}/keyspan-setup.XXXXXX")
  say "keyspan: $what"
  if ! "$@" >"$log" 2>&1 </dev/null; then
    cat "$log" >&2
    rm -f "$log"
    die "keyspan: this command failed: $*"
  fi
  rm -f "$log"
}

# conda_prefix NAME PACKAGE: installs a package where the tests keep theirs, and prints the folder.
conda_prefix() {
  local prefix=$PWD/node_modules/.cache/keyspan/$1
  if [[ ! -d $prefix ]]; then
    have micromamba || die "$2 comes from conda-forge: put micromamba on the PATH."
    mkdir -p "$(dirname "$prefix")"
    quietly "installing $2" micromamba create -y -q -p "$prefix-$$" -c conda-forge "$2"
    mv -T "$prefix-$$" "$prefix" 2>/dev/null || rm -rf "$prefix-$$"
  fi
  printf %s "$prefix"
}

# install_modules [--build-only]: installs the npm packages, or only those that a build needs.
install_modules() {
  local stamp=node_modules/.package-lock.json
  local -a options=(--ignore-scripts --prefer-offline --no-audit --no-fund) install=(npm ci)
  [[ ${1:-} != --build-only ]] || install=(node scripts/install-build-packages.mjs)
  if [[ ! -f $stamp || package-lock.json -nt $stamp ]]; then
    quietly "installing packages" "${install[@]}" "${options[@]}"
    touch "$stamp"
  elif [[ ${1:-} != --build-only && ! -d node_modules/vitest ]]; then
    # unlike `npm ci`, this leaves the packages of a running cluster in place
    quietly "installing the tests' packages" npm install --no-save --include=dev "${options[@]}"
  fi
  # link the commands, so that npx finds them in a checkout with any version of npm
  mkdir -p node_modules/.bin
  ln -sf ../../dist/cli/keyspan.cjs node_modules/.bin/keyspan
  ln -sf ../../dist/cli/cloudhsm-cli.cjs node_modules/.bin/cloudhsm-cli
}

BUILT=node_modules/.cache/keyspan/built

# Succeeds if there is no build, or if a source file is newer than the build.
build_is_stale() {
  [[ -x dist/cli/keyspan.cjs && -f $BUILT ]] || return 0
  local sources=(src package.json tsconfig.json scripts/pack*.mjs)
  [[ -n $(find "${sources[@]}" -newer "$BUILT" -print | head -n 1) ]]
}

build() {
  build_is_stale || return 0
  mkdir -p "$(dirname "$BUILT")"
  # take the timestamp first, so that a file edited during compilation counts as newer
  touch "$BUILT.next"
  quietly "compiling" npm run --silent build
  mv "$BUILT.next" "$BUILT"
}

# ensure_ready [--build-only]: installs and builds everything that is needed to run Keyspan.
ensure_ready() {
  check_node
  install_tools g++
  install_modules "$@"
  build
  have_softhsm || node dist/cli/keyspan.cjs doctor --fix >&2 || exit
}
