import {
  isBootId,
  isClusterId,
  isHsmId,
  type BootId,
  type ClusterId,
  type HsmId,
} from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import { faultRule } from './fault.js';
import { flag, id, list, nullable, object, oneOf, optional, text, type Infer } from './schema.js';

/**
 * The first line on an HSM process's standard input. It carries the PINs, because other users can
 * read arguments and environment variables. The pipe stays open; when it closes, the daemon has
 * exited.
 */
const path = text({ max: 4_096 });
const base64 = text({ max: 1_024 });

export const launch = object({
  hsm: id<HsmId>(isHsmId),
  cluster: id<ClusterId>(isClusterId),
  boot: id<BootId>(isBootId),
  /** the token's directory */
  directory: path,
  /** the path of the unix socket */
  socket: path,
  /** the path of the log */
  log: path,
  /** the path of the audit log */
  audit: path,
  /** the file by which the HSM notices that its home was deleted, replaced or renamed */
  witness: optional(path),
  /** the serial number of the expected token, or null to create a new token */
  serial: nullable(text({ max: 64 })),
  /** whether the token is a copy with an unknown serial number, which is never replaced */
  isCopy: optional(flag),
  /** whether changes are flushed to the disk before they are acknowledged */
  flushes: optional(flag),
  /** whether this HSM will generate the RSA key for the cluster's CSR */
  makesCsr: optional(flag),
  /** allow only what FIPS 140 allows */
  fips: optional(flag),
  /** the initial fault rules; if absent, fault injection is disabled */
  faults: optional(list(faultRule, { max: LIMITS.faults_max })),
  soPin: base64,
  userPin: base64,
});
export type Launch = Infer<typeof launch>;

/** A later line on standard input. */
export const notice = object({
  /** the socket's path, after the daemon has created the socket directory again */
  socket: optional(path),
  /** whether the daemon has found its home overwritten */
  isHomeLost: optional(flag),
});
export type Notice = Infer<typeof notice>;

/**
 * Returns the path of the socket for PKCS #11 applications, which is next to the HSM's socket for
 * the daemon.
 */
export const getApplicationSocket = (socket: string): string => socket.replace(/sock$/, 'app');

/** Returns the directory in which an HSM unpacks the partitions that it serves. */
export const getPartitionDirectory = (socket: string): string => socket.replace(/sock$/, 'tokens');

/**
 * The line that an HSM process writes to standard output: either that it is listening, or why it
 * failed to start.
 */
export const listening = object({ listening: oneOf(true), serial: text({ max: 64 }) });
export const failed = object({ failed: text({ max: 64 }), message: text({ min: 0, max: 4_096 }) });
export type Launched = Infer<typeof listening> | Infer<typeof failed>;

/** The file descriptor for heartbeats in the HSM process. */
export const HEARTBEAT_FD = 3;
/** Sent among the heartbeats when the HSM has finished one stage of its start or stop. */
export const STAGE_MARK = 's';
