# shellcheck shell=bash
# Sourced by scripts/up and scripts/test: installs dependencies and builds the checkout.
# It installs only what is missing, and installs system packages only as root or with
# passwordless sudo.

NODE_MAJOR=26
JAVA_MAJOR=25
JDK_DOWNLOADS=https://adoptium.net/temurin/releases
APT_WAIT_MINUTES=5
APT_RETRY_SECONDS=3

say() { printf '%s\n' "$*" >&2; }
die() {
  say "$*"
  exit 1
}
have() { command -v "$1" >/dev/null 2>&1; }
sha256() { if have sha256sum; then sha256sum "$@"; else shasum -a 256 "$@"; fi; }

check_node() {
  local version
  have node || die "Node.js >= $NODE_MAJOR is missing: https://nodejs.org/en/download"
  # the official builds need this library, which a minimal system lacks
  node --version >/dev/null 2>&1 || install_tools libatomic.so.1
  version=$(node --version)
  version=${version#v}
  ((${version%%.*} >= NODE_MAJOR)) ||
    die "Node.js $version is too old, >= $NODE_MAJOR is needed: https://nodejs.org/en/download"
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
    apt-get:sqlite3) printf sqlite3 ;;
    *:sqlite3) printf sqlite ;;
    *:pkcsslotd) printf opencryptoki ;;
    *:pkcs11-tool) printf opensc ;;
    *:setfacl) printf acl ;;
    apt-get:p11-kit-client.so) printf p11-kit-modules ;;
    # the file has moved between Fedora's packages, and dnf finds a package by its file
    dnf:p11-kit-client.so) printf /usr/lib64/pkcs11/p11-kit-client.so ;;
    brew:p11-kit-client.so) printf p11-kit ;;
    *:p11-kit-client.so) printf p11-kit-server ;;
    apt-get:libatomic.so.1) printf libatomic1 ;;
    *:libatomic.so.1) printf libatomic ;;
    apt-get:pkcs11-engine) printf libengine-pkcs11-openssl ;;
    brew:pkcs11-engine) printf libp11 ;;
    *:pkcs11-engine) printf openssl-pkcs11 ;;
    apt-get:openssl.h) printf libssl-dev ;;
    apk:openssl.h) printf openssl-dev ;;
    brew:openssl.h | brew:openssl) printf openssl@3 ;;
    *:openssl.h) printf openssl-devel ;;
    apt-get:apache2) printf apache2-bin ;;
    apt-get:pkcs11.h) printf libp11-kit-dev ;;
    apk:pkcs11.h) printf p11-kit-dev ;;
    brew:pkcs11.h) printf p11-kit ;;
    *:pkcs11.h) printf p11-kit-devel ;;
    apt-get:p11tool) printf gnutls-bin ;;
    brew:p11tool) printf gnutls ;;
    *:p11tool) printf gnutls-utils ;;
    apt-get:certutil) printf libnss3-tools ;;
    brew:certutil) printf nss ;;
    *:certutil) printf nss-tools ;;
    apt-get:ssh) printf openssh-client ;;
    brew:ssh | brew:sshd) printf openssh ;;
    *:ssh) printf openssh-clients ;;
    *:sshd) printf openssh-server ;;
    apt-get:jdk)
      if lacks_current_jdk; then
        printf default-jdk-headless
      else
        printf openjdk-25-jdk-headless
      fi
      ;;
    apk:jdk) printf openjdk25-jdk ;;
    brew:jdk) printf openjdk ;;
    *:jdk) printf java-devel ;;
    dnf:aws) printf awscli2 ;;
    apk:aws) printf aws-cli ;;
    *:aws) printf awscli ;;
    dnf:g++) printf gcc-c++ ;;
    brew:g++ | brew:make) printf gcc ;;
    brew:python3) printf python ;;
    apt-get:ld-linux.so.2) printf libc6-i386 ;;
    apt-get:musl-gcc) printf musl-tools ;;
    apt-get:etcd) printf etcd-server ;;
    apt-get:etcdctl) printf etcd-client ;;
    apk:etcdctl) printf etcd-ctl ;;
    *:etcdctl) printf etcd ;;
    dnf:ip) printf iproute ;;
    *:ip) printf iproute2 ;;
    *:nft) printf nftables ;;
    *:mkfs.ext4) printf e2fsprogs ;;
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

uses_brew() { [[ $(package_manager) == brew ]]; }

# Checks whether the system library directories contain a file whose path ends with $1.
have_library() {
  local -a folders=(/usr/lib /usr/lib64)
  # Homebrew's folder holds links to its packages
  if uses_brew; then folders=(-L "$(brew --prefix)/lib"); fi
  [[ -n $(find "${folders[@]}" -path "*/$1" -print -quit 2>/dev/null) ]]
}

have_header() {
  local prefix=/usr
  if uses_brew; then prefix=$(brew --prefix); fi
  [[ -f $prefix/include/$1 ]]
}

# `java` alone may be only a runtime, which can neither generate keys nor compile source files.
# macOS has stubs of all three, which only say that there is no JDK.
have_jdk() {
  have java && have javac && have keytool &&
    { [[ $(uname -s) != Darwin ]] || javac -version >/dev/null 2>&1; }
}

# Whether this system's packages have only an older JDK than the Java kit and the tests need.
lacks_current_jdk() { [[ $(read_system) == 'debian bookworm' ]]; }

check_jdk() {
  local version
  have_jdk || die "JDK $JAVA_MAJOR or newer is missing: $JDK_DOWNLOADS"
  version=$(javac -version 2>&1 | sed -n 's/^javac //p')
  ((${version%%[!0-9]*} + 0 >= JAVA_MAJOR)) ||
    die "JDK $version is too old. Put JDK $JAVA_MAJOR or newer first on the PATH: $JDK_DOWNLOADS"
}

# Installs no JDK that it would then refuse.
require_jdk() {
  lacks_current_jdk || install_tools jdk
  check_jdk
}

missing_tools() {
  local tool
  for tool in "$@"; do
    case $tool in
      softhsm2-util) have_softhsm || printf '%s ' "$tool" ;;
      p11-kit-client.so | libatomic.so.1) have_library "$tool" || printf '%s ' "$tool" ;;
      openssl.h) have_header openssl/evp.h || printf '%s ' "$tool" ;;
      pkcs11.h) have_header p11-kit-1/p11-kit/pkcs11.h || printf '%s ' "$tool" ;;
      ld-linux.so.2) [[ -f /lib32/libc.so.6 ]] || printf '%s ' "$tool" ;;
      pkcs11-provider) have_library 'ossl-modules/pkcs11.so' || printf '%s ' "$tool" ;;
      pkcs11-engine) have_library 'engines*/pkcs11.so' || printf '%s ' "$tool" ;;
      sshd | nginx | ip | nft | haproxy | apache2 | pkcsslotd | mkfs.ext4)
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

# Whether the tests use this tool on this system.
is_used_here() {
  case $1 in
    pkcsslotd) have apt-get ;;
    ld-linux.so.2) have apt-get && [[ $HOSTTYPE == x86_64 ]] ;;
    # Homebrew has no formula for it
    pkcs11-provider) ! uses_brew ;;
    musl-gcc) [[ $OSTYPE == linux-gnu* ]] ;;
    bwrap | ip | nft | haproxy | apache2 | valgrind | strace | mkfs.ext4 | setfacl)
      [[ $OSTYPE == linux* ]]
      ;;
  esac
}

# The system and its release, such as "debian bookworm".
read_system() (
  [[ ! -r /etc/os-release ]] || . /etc/os-release
  printf '%s %s' "${ID:-}" "${VERSION_CODENAME:-}"
)

# Asks before installing, because on Ubuntu apt would install a snap's stub for `chromium`.
is_offered() {
  have apt-get || return 0
  # a fresh container has no package lists yet
  if [[ -z $(apt-cache madison bash) ]]; then
    [[ $(read_system) == debian* ]]
  else
    [[ $(LC_ALL=C apt-cache policy "$(package_of apt-get "$1")") == *'Candidate: '[0-9]* ]]
  fi
}

# install_test_tools TOOL...: like install_tools, but the AWS CLI and Chromium are optional.
# shellcheck disable=SC2086
install_test_tools() {
  local tool required= optional= offered=
  for tool in $(missing_tools "$@"); do
    case $tool in
      aws | chromium)
        optional+=" $tool"
        if is_offered "$tool"; then offered+=" $tool"; fi
        ;;
      *) if is_used_here "$tool"; then required+=" $tool"; fi ;;
    esac
  done
  (install_tools $required $offered) || [[ -z $required ]] || exit 1
  for tool in $(missing_tools $optional); do
    say "keyspan: $tool cannot be installed here, so the tests that need it are skipped"
  done
}

# install_tools TOOL...: names the packages of the missing tools, and installs them. If it lacks the
# privileges, it prints one command that installs them all, and exits with 1.
install_tools() {
  local manager tool missing step sudo= packages= backport= modules=
  local -a steps=()
  missing=$(missing_tools "$@")
  [[ -z $missing ]] && return 0
  manager=$(package_manager)
  [[ -n $manager ]] || die "Install these tools, then try again: $missing"
  for tool in $missing; do
    if [[ $tool == pkcs11-provider && $(read_system) == 'debian bookworm' ]]; then
      backport=" $tool"
    elif [[ $manager == brew && $tool =~ ^(boto3|pytest|cryptography)$ ]]; then
      # Homebrew's formulas would not reach the system's Python
      modules+=" $tool"
    else
      packages+=" $(package_of "$manager" "$tool")"
    fi
  done
  [[ -z $packages ]] || case $manager in
    apt-get) steps=('apt-get update' "apt-get install -y --no-install-recommends$packages") ;;
    dnf) steps=("dnf install -y$packages") ;;
    apk) steps=("apk add$packages") ;;
    brew) steps=("brew install$packages") ;;
  esac
  [[ -z $backport ]] || steps+=("$(printf %q "$PWD/scripts/install-backport")$backport")
  [[ -z $modules ]] || steps+=("/usr/bin/python3 -m pip install --user$modules")
  if [[ $manager != brew && $(id -u) -ne 0 ]]; then
    have sudo && sudo -n true 2>/dev/null || ask_to_run "${steps[@]}"
    sudo='sudo -n'
  fi
  packages+=$backport$modules
  say "keyspan: installing these packages with $manager, and what they depend on:$packages"
  for step in "${steps[@]}"; do
    run_install_step $sudo env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$BASH" -c "$step"
  done
}

# run_install_step COMMAND...: like `quietly`, but repeats the command while another program holds
# one of apt's locks. apt's own option for that covers only dpkg's lock.
run_install_step() {
  local output waited=0
  until output=$("$@" 2>&1 </dev/null); do
    [[ $output == *'E: Could not get lock'* ]] ||
      die "$output"$'\n'"keyspan: this command failed: $*"
    ((waited < APT_WAIT_MINUTES * 60)) ||
      die "$output"$'\n'"keyspan: apt is still in use. Try again when that program has finished."
    ((waited > 0)) ||
      say "keyspan: another program is using apt; waiting for up to $APT_WAIT_MINUTES minutes"
    sleep "$APT_RETRY_SECONDS"
    waited=$((waited + APT_RETRY_SECONDS))
  done
}

# ask_to_run COMMAND...: asks the user to run the commands as root, in one line, and exits with 1.
ask_to_run() {
  local line who=' as root' prefix=
  if have sudo; then who= prefix='sudo '; fi
  line=$(printf " && $prefix%s" "$@")
  die "keyspan: system packages are missing. Run this$who, then try again:"$'\n'"    ${line# && }"
}

# quietly WHAT COMMAND...: prints WHAT unless it is empty, runs the command, and shows its
# output only if it fails.
quietly() {
  local what=$1 log
  shift
  log=$(mktemp "${TMPDIR:-/tmp}/keyspan-setup.XXXXXX")
  [[ -z $what ]] || say "keyspan: $what"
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
  # with NODE_ENV=production, npm would leave out the development packages
  local -a options=(--include=dev --ignore-scripts --prefer-offline --no-audit --no-fund)
  local -a install=(npm ci)
  [[ ${1:-} != --build-only ]] || install=(node scripts/build/install-build-packages.mjs)
  if [[ ! -f $stamp || package-lock.json -nt $stamp ]]; then
    quietly "installing packages" "${install[@]}" "${options[@]}"
    touch "$stamp"
  elif [[ ${1:-} != --build-only && ! -d node_modules/oxlint ]]; then
    # unlike `npm ci`, this leaves the packages of a running cluster in place
    quietly "installing the tests' packages" npm install --no-save "${options[@]}"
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
  local sources=(src package.json tsconfig.json scripts/build/pack*.mjs)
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
