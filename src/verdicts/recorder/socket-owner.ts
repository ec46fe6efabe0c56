// Finds the program behind a TCP connection from this machine, through Linux's /proc.
import { readdirSync, readlinkSync } from 'node:fs';
import { findClientEnd } from '../../auth/client-end.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { tryOr } from '../../core/fallback.js';
import { readProcessNames, type ProcessNames } from './process-names.js';

interface Owner extends ProcessNames {
  /** its process id */
  readonly program: number;
}

interface Descriptor {
  readonly pid: string;
  readonly fd: string;
}

const RECENT_MAX = 8;

const owners = new WeakMap<ClientSocket, Owner | undefined>();
/** A program that opens a connection for each request usually gets the same descriptor again. */
let recent: readonly Descriptor[] = [];

/** @returns undefined if it is on another machine, or belongs to another user */
export function findSocketOwner(socket: ClientSocket): Owner | undefined {
  if (!owners.has(socket)) owners.set(socket, findProcess(findClientEnd(socket)?.inode));
  return owners.get(socket);
}

const list = (path: string): string[] => tryOr(() => readdirSync(path), []);

/** A program that leaves its connections open gets the next descriptor, and is slow to search. */
function listLikelyDescriptors(): readonly Descriptor[] {
  const [last, ...earlier] = recent;
  return last ? [last, { ...last, fd: String(Number(last.fd) + 1) }, ...earlier] : [];
}

function findProcess(inode: number | undefined): Owner | undefined {
  if (inode === undefined) return undefined;
  const holds = ({ pid, fd }: Descriptor): boolean =>
    tryOr(() => readlinkSync(`/proc/${pid}/fd/${fd}`), '') === `socket:[${inode}]`;
  const search = (pids: Iterable<string>): Descriptor | undefined => {
    for (const pid of pids) {
      const fd = list(`/proc/${pid}/fd`).findLast((one) => holds({ pid, fd: one }));
      if (fd !== undefined) return { pid, fd };
    }
    return undefined;
  };
  const found =
    listLikelyDescriptors().find(holds) ??
    search(new Set(recent.map(({ pid }) => pid))) ??
    // the command's processes are usually the newest
    search(
      list('/proc')
        .filter((name) => /^\d+$/.test(name))
        .reverse(),
    );
  if (!found) return undefined;
  recent = [found, ...recent.filter((one) => one !== found)].slice(0, RECENT_MAX);
  const pid = Number(found.pid);
  return { program: pid, ...readProcessNames(pid) };
}
