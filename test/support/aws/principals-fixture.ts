import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { readFileSync } from 'node:fs';
import { neverRewound } from '../simulated-time.js';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newRequestId } from '../../../src/core/ids.js';
import type { AwsCaller, AwsOperations } from '../../../src/aws/endpoint/service.js';
import { iamService } from '../../../src/aws/iam/iam.js';
import { stsService } from '../../../src/aws/iam/sts.js';
import { StoredAccessKeys } from '../../../src/auth/callers/access-keys.js';
import { Directory } from '../../../src/auth/directory/directory.js';
import { parsePrincipal, type Principal } from '../../../src/auth/principal.js';
import { Sessions } from '../../../src/auth/callers/sessions.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { silentLog } from '../silent-log.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const ACCOUNT = '111122223333';
export const OTHER_ACCOUNT = '444455556666';
export const iamPrincipal = (resource: string, account = ACCOUNT): Principal =>
  parsePrincipal(`arn:aws:iam::${account}:${resource}`);
export const ROOT = iamPrincipal('root');
export const ALICE = iamPrincipal('user/alice');

/** A policy with one statement. */
export const policy = (Action: string | string[], more: object = {}): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Action, Resource: '*', ...more }],
  });
export const trusting = (AWS: string | string[], more: object = {}): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole', ...more }],
  });

/** The fields of a response, loosely typed so that any name can be read. */
export interface ResponseFields {
  readonly [name: string]: ResponseFields & string & readonly (ResponseFields & string)[];
}

/** Principals in an in-memory store, with IAM and STS in front of them. */
export class PrincipalsFixture implements AsyncDisposable {
  readonly store: MemoryStore;
  readonly sealer: Sealer;
  /** both times in milliseconds since 1970 */
  readonly time = { real: 1_800_000_000_000, simulated: 1_900_000_000_000 };
  readonly keys: StoredAccessKeys;
  readonly directory: Directory;
  readonly sessions: Sessions;
  readonly #iam: AwsOperations;
  readonly #sts: AwsOperations;
  readonly #audit: AuditLog;
  readonly #folder: string;

  private constructor(parts: {
    keys: StoredAccessKeys;
    directory: Directory;
    store: MemoryStore;
    sealer: Sealer;
    audit: AuditLog;
    folder: string;
    rootMayAssume: boolean;
  }) {
    this.store = parts.store;
    this.sealer = parts.sealer;
    const { keys, directory } = parts;
    this.keys = keys;
    this.directory = directory;
    this.sessions = new Sessions({
      sealer: this.sealer,
      real: () => this.time.real,
      findId: (principal) => directory.findId(principal),
    });
    this.#audit = parts.audit;
    this.#folder = parts.folder;
    const simulated = (): number => this.time.simulated;
    const clock = {
      ...neverRewound(simulated),
      real: () => this.time.real,
      monotonic: () => performance.now(),
    };
    const options = { events: new Events(parts.audit, clock), log: silentLog() };
    const { rootMayAssume } = parts;
    this.#iam = iamService({ directory, simulated }, options);
    this.#sts = stsService(
      { directory, simulated, sessions: this.sessions, rootMayAssume },
      options,
    );
  }

  static async open({ rootMayAssume = false } = {}): Promise<PrincipalsFixture> {
    const store = new MemoryStore();
    const sealer = new Sealer(new InstallationKey(randomBytes(32)));
    const folder = temporaryDirectory();
    const audit = await AuditLog.open(folder);
    const keys = await StoredAccessKeys.open({ store, sealer, account: ACCOUNT });
    const directory = await Directory.open(store, keys);
    return new PrincipalsFixture({ keys, directory, store, sealer, audit, folder, rootMayAssume });
  }

  /** A second daemon's fixture on the same store. */
  async another(): Promise<PrincipalsFixture> {
    const { store, sealer } = this;
    const keys = await StoredAccessKeys.open({ store, sealer, account: ACCOUNT });
    const directory = await Directory.open(store, keys);
    const folder = temporaryDirectory();
    const audit = await AuditLog.open(folder);
    const parts = { keys, directory, store, sealer, audit, folder, rootMayAssume: false };
    return new PrincipalsFixture(parts);
  }

  /** Sends one request to IAM, or to STS if it is an STS action. */
  async call(
    action: string,
    params: object = {},
    principal = ROOT,
    accessKeyId?: string,
  ): Promise<ResponseFields> {
    const isSts = /^(AssumeRole|GetCallerIdentity|GetSessionToken|GetAccessKeyInfo)$/.test(action);
    const caller: AwsCaller = {
      principal,
      region: 'us-east-1',
      origin: { sourceIp: '127.0.0.1', isSecure: false },
      ...(accessKeyId !== undefined && { credentials: { accessKeyId } }),
    };
    const service = isSts ? this.#sts : this.#iam;
    const call = { requestId: newRequestId(), deadline: deadlineIn(30_000) };
    return (await service.perform(
      action,
      toQueryParameters(params),
      caller,
      call,
    )) as ResponseFields;
  }

  /**
   * Sends a request that must be refused.
   * @returns `code: message`
   */
  async refused(action: string, params: object = {}, principal = ROOT): Promise<string> {
    try {
      await this.call(action, params, principal);
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      return `${code ?? 'no code'}: ${message}`;
    }
    throw new Error(`${action} was not refused`);
  }

  /**
   * Closes the audit log.
   * @returns its lines
   */
  async auditLines(): Promise<Record<string, unknown>[]> {
    await this.#audit[Symbol.asyncDispose]();
    const text = readFileSync(join(this.#folder, 'audit.jsonl'), 'utf8');
    return text
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.directory[Symbol.asyncDispose]();
    await this.keys[Symbol.asyncDispose]();
    await this.#audit[Symbol.asyncDispose]();
    await this.store[Symbol.asyncDispose]();
  }
}

/** Flattens fields into parameters of the Query protocol. */
export function toQueryParameters(value: unknown, name = ''): Map<string, string> {
  if (value === undefined) return new Map();
  if (Array.isArray(value)) {
    return new Map(
      value.flatMap((item, at) => [...toQueryParameters(item, `${name}.member.${at + 1}`)]),
    );
  }
  if (typeof value !== 'object' || value === null) {
    return new Map([[name, `${value as string | number | boolean}`]]);
  }
  const prefix = name === '' ? '' : `${name}.`;
  return new Map(
    Object.entries(value).flatMap(([key, member]) => [...toQueryParameters(member, prefix + key)]),
  );
}
