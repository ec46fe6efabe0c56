# Runs a command with a new software token of opencryptoki: with-opencryptoki.sh LIBRARY COMMAND…
# Its paths and its group are fixed, so this script must run in namespaces of its own.
set -eu
[ $$ = 1 ]
library=$1
shift
for folder in /run /var/log /var/lib/opencryptoki /etc/opencryptoki; do
  mount -t tmpfs none "$folder"
done
# it also keeps state in /dev/shm, where the tests' own folders must stay visible
mkdir /run/outer
mount --rbind /dev/shm /run/outer
mount -t tmpfs none /dev/shm
find /run/outer -mindepth 1 -maxdepth 1 -type d -exec ln -s {} /dev/shm ';' || true
mkdir -p /run/opencryptoki /run/lock/opencryptoki/swtok /var/lib/opencryptoki/swtok/TOK_OBJ
echo 'pkcs11:x:0:root' > /run/group
mount --bind /run/group /etc/group
printf 'version opencryptoki-3.1\nslot 0\n{\nstdll = libpkcs11_sw.so\n}\n' \
  > /etc/opencryptoki/opencryptoki.conf
echo 'version strength-0' > /etc/opencryptoki/strength.conf
chmod 640 /etc/opencryptoki/strength.conf
# Newer versions change from root to their own user, which needs setgroups. So start as that user.
if id pkcsslotd > /dev/null 2>&1; then
  unshare --map-user="$(id -u pkcsslotd)" --map-group=0 --mount pkcsslotd
  # the library checks the owner of the socket, who is root out here
  printf '%s:x:0:0::/:\n' root pkcsslotd > /run/passwd
  mount --bind /run/passwd /etc/passwd
else
  pkcsslotd
fi
p11() { pkcs11-tool --module "$library" --so-pin 87654321 "$@" > /dev/null; }
p11 --init-token --label test
p11 --init-pin --login --login-type so --new-pin 12345678
"$@"
