// Node.js marks the descriptors that it inherits as close-on-exec, and does not say which they are.
import { constants, fstatSync, readdirSync, readlinkSync } from 'node:fs';
import { tryOr } from '../fallback.js';

/** What each descriptor of a process refers to. */
function listDescriptors(pid: number | 'self'): Map<number, string> {
  const names = tryOr(() => readdirSync(`/proc/${pid}/fd`), []);
  const links = names.map((name): [number, string] => [
    Number(name),
    tryOr(() => readlinkSync(`/proc/${pid}/fd/${name}`), ''),
  ]);
  // the one with which the folder was read is closed by now
  return new Map(links.filter(([, link]) => link !== ''));
}

/**
 * macOS does not say what a descriptor refers to, so the pipes of Node.js's event loops are passed
 * on too. Its event queues cannot be, and they are the only pipes without permissions.
 */
function listWithoutProc(): number[] {
  const { S_IFMT, S_IFIFO } = constants;
  return tryOr(() => readdirSync('/dev/fd').map(Number), []).filter((descriptor) => {
    const mode = tryOr(() => fstatSync(descriptor).mode, 0);
    return descriptor > 2 && (mode & S_IFMT) !== 0 && mode !== S_IFIFO;
  });
}

/**
 * Lists the descriptors above 2 that this process was started with. Call it before opening a file
 * or using a standard stream: until then, Node.js's own are only those of its event loops.
 */
export function listInheritedDescriptors(): number[] {
  if (process.platform !== 'linux') return listWithoutProc();
  const all = [...listDescriptors('self')].filter(([descriptor]) => descriptor > 2);
  const parents = new Set(listDescriptors(process.ppid).values());
  const isOwn = (link: string): boolean => {
    if (link.startsWith('anon_inode:')) return true;
    // the pipe of make's jobserver also has both ends here
    const hasBothEnds = link.startsWith('pipe:') && all.filter((one) => one[1] === link).length > 1;
    return hasBothEnds && !parents.has(link);
  };
  return all.filter(([, link]) => !isOwn(link)).map(([descriptor]) => descriptor);
}
