import { join } from 'node:path';
import { LIMITS } from '../limits.js';

/** The path of the audit file that was current `age` rotations ago. */
export const auditPath = (directory: string, age: number): string =>
  join(directory, age === 0 ? 'audit.jsonl' : `audit.${age}.jsonl`);

/** The path of a file of an HSM's audit log: 0 is the current one, higher numbers are older. */
export const auditFile = (path: string, age: number): string =>
  age === 0 ? path : `${path}.${age}`;

/** The older files of a log, the newest first. They never change, except for their names. */
export const archivePaths = (path: string): string[] =>
  listAges(LIMITS.log_files_max - 1).map((at) => `${path}.${at + 1}`);

const listAges = (count: number): number[] => Array.from({ length: count }, (_, age) => age);

/** The files of the daemon's audit log, the newest first. */
export const listAuditPaths = (
  directory: string,
  count: number = LIMITS.audit_files_max,
): string[] => listAges(count).map((age) => auditPath(directory, age));

/** The files of an HSM's audit log, the newest first. */
export const listHsmAuditPaths = (
  path: string,
  count: number = LIMITS.hsm_audit_files_max,
): string[] => listAges(count).map((age) => auditFile(path, age));
