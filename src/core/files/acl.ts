// Node.js has no call for ACLs, so this calls the C library through koffi's binary. That is loaded
// on first use, and by a computed name, so that an application's bundler leaves it out.
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { loadKoffiBinary, type Koffi } from './optional-package.js';

/** A file's ACL, which may be empty. */
export interface Acl extends Disposable {
  readonly isEmpty: boolean;
  /**
   * Makes it the only ACL of an open file, which loses the entries that it has from its folder.
   * @throws an error whose message is the system's code
   */
  applyTo(fd: number): void;
}

const { ENODATA, ENOENT, ENOTSUP } = constants.errno;
const POSIX_ACL = 'system.posix_acl_access';
const NFS_ACL = 'system.nfs4_acl';
const ATTRIBUTE_MAX_BYTES = 1 << 16;
const ACL_TYPE_EXTENDED = 0x100;

const DECLARATIONS = {
  // Linux
  lgetxattr: 'long lgetxattr(const char *, const char *, void *, size_t)',
  fgetxattr: 'long fgetxattr(int, const char *, void *, size_t)',
  fsetxattr: 'int fsetxattr(int, const char *, const void *, size_t, int)',
  fremovexattr: 'int fremovexattr(int, const char *)',
  // macOS
  acl_get_link_np: 'void *acl_get_link_np(const char *, int)',
  acl_init: 'void *acl_init(int)',
  acl_set_fd_np: 'int acl_set_fd_np(int, void *, int)',
  acl_free: 'int acl_free(void *)',
};

let koffi: Koffi | undefined;
const functions = new Map<string, (...values: unknown[]) => unknown>();

/**
 * @returns undefined if the function fails with one of the `harmless` codes
 * @throws for any other failure
 */
function call(
  name: keyof typeof DECLARATIONS,
  values: readonly unknown[],
  harmless: readonly number[] = [],
): unknown {
  const native = (koffi ??= loadKoffiBinary());
  const bind = () => native.load(null).func(DECLARATIONS[name]);
  const result = functions.getOrInsertComputed(name, bind)(...values);
  if (result !== -1 && result !== null) return result;
  if (harmless.includes(native.errno())) return undefined;
  throw new Error(getSystemErrorName(-native.errno()));
}

/** @throws an error that says why the ACL is unknown */
export function readAcl(path: string): Acl {
  if (process.platform === 'linux') return readOnLinux(path);
  if (process.platform === 'darwin') return readOnMacOs(path);
  throw new Error(`Keyspan cannot read ACLs on ${process.platform}`);
}

function readOnLinux(path: string): Acl {
  const absent = [ENODATA, ENOTSUP];
  const value = Buffer.alloc(ATTRIBUTE_MAX_BYTES);
  for (const name of [POSIX_ACL, NFS_ACL]) {
    const length = call('lgetxattr', [path, name, value, value.length], absent);
    if (length === undefined) continue;
    return {
      isEmpty: false,
      applyTo: (fd) => void call('fsetxattr', [fd, name, value, length, 0]),
      [Symbol.dispose]: () => undefined,
    };
  }
  return {
    isEmpty: true,
    applyTo(fd) {
      // a file system may refuse to remove even an ACL that is not there
      const hasInherited = call('fgetxattr', [fd, POSIX_ACL, null, 0], absent) !== undefined;
      if (hasInherited) call('fremovexattr', [fd, POSIX_ACL]);
    },
    [Symbol.dispose]: () => undefined,
  };
}

function readOnMacOs(path: string): Acl {
  const found = call('acl_get_link_np', [path, ACL_TYPE_EXTENDED], [ENOENT, ENOTSUP]);
  const isEmpty = found === undefined;
  const acl = found ?? call('acl_init', [0]);
  const harmless = isEmpty ? [ENOTSUP] : [];
  return {
    isEmpty,
    applyTo: (fd) => void call('acl_set_fd_np', [fd, acl, ACL_TYPE_EXTENDED], harmless),
    [Symbol.dispose]: () => void call('acl_free', [acl]),
  };
}
