// Finds the program behind a TCP connection from this machine, through Linux's /proc.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { tryOr } from '../../core/fallback.js';

interface Owner {
  /** its process id */
  readonly program: number;
  readonly programName: string | undefined;
}

const owners = new WeakMap<ClientSocket, Owner | undefined>();

/** @returns undefined if it is on another machine, or belongs to another user */
export function findSocketOwner(socket: ClientSocket): Owner | undefined {
  if (!owners.has(socket)) owners.set(socket, findProcess(findInode(socket)));
  return owners.get(socket);
}

/** Finds the client's end, whose local port is the remote port of ours. */
function findInode({ localPort, remotePort }: ClientSocket): string | undefined {
  const readPort = (address = ''): number => Number.parseInt(address.split(':')[1] ?? '', 16);
  return ['tcp', 'tcp6']
    .flatMap((name) => tryOr(() => readFileSync(`/proc/net/${name}`, 'latin1'), '').split('\n'))
    .map((row) => row.trim().split(/ +/))
    .find(([, own, peer]) => readPort(own) === remotePort && readPort(peer) === localPort)?.[9];
}

function findProcess(inode: string | undefined): Owner | undefined {
  if (inode === undefined) return undefined;
  const list = (path: string): string[] => tryOr(() => readdirSync(path), []);
  const isOwner = (pid: string): boolean =>
    list(`/proc/${pid}/fd`).some(
      (fd) => tryOr(() => readlinkSync(`/proc/${pid}/fd/${fd}`), '') === `socket:[${inode}]`,
    );
  // the command's processes are usually the newest
  const pid = list('/proc').findLast((name) => /^\d+$/.test(name) && isOwner(name));
  if (pid === undefined) return undefined;
  const [path] = tryOr(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8'), '').split('\0');
  return { program: Number(pid), programName: path ? basename(path) : undefined };
}
