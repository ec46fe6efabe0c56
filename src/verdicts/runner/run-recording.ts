import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readVariable } from '../../core/processes/environment.js';
import { newHome, type Home } from '../../core/home-paths.js';
import {
  locateReplacement,
  readReplacement,
  announceCommand,
  listGaps,
  listRegistrations,
  LOST_RUN,
  readRegistration,
  wasJoined,
  type OuterCommand,
  type Registration,
} from '../../home/run-state/run-folder.js';
import { watchForLosses } from '../../home/run-state/loss-alarm.js';
import { isRunning, signalUnlessGone } from '../../core/processes/process-identity.js';
import { waitForExit } from '../../installation/daemon-process.js';
import { createTemporaryFolder } from '../../home/temporary-folder.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { OUTER_ROLE, readRoleVariables } from '../../installation/role-variables.js';
import type { Gap, RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import { explainLostDaemon } from './lost-daemon.js';
import { mergeGaps, mergeRecords } from './merge-records.js';
import { findOriginalHome } from '../../home/find-home.js';

export type RecordRequest = Partial<
  Pick<RecordPlan, 'programs' | 'check' | 'requiresWaits' | 'isLenient' | 'drill' | 'role'>
>;

export type Recorded =
  | { readonly record: RunRecord; readonly loss?: undefined }
  /** `loss` says why there is no record */
  | { readonly record?: undefined; readonly loss: string };

/** The runner's side of the record of one run, on all installations that the command uses. */
export class RunRecording implements Disposable {
  /** Its path is in the environment of the command's processes, and of no others. */
  readonly folder = createTemporaryFolder();
  readonly #id = randomUUID();
  readonly #home: Home;
  /** those of the other installations once they are finished, by their registrations */
  readonly #others = new Map<string, Promise<RunRecord | Gap>>();
  #watch: Disposable | undefined;
  #hasLostRun = false;

  constructor(home: Home) {
    this.#home = home;
  }

  /**
   * @returns the variables that the command needs besides those of the installation
   * @throws the errors of `callOperator`
   */
  async start(
    request: RecordRequest,
    setUp: Pick<OuterCommand, 'seed' | 'tokens'>,
  ): Promise<Record<string, string>> {
    const [home, id] = [this.#home, this.#id];
    const plan = { ...request, id, owner: process.pid, folder: this.folder };
    this.#watch = await watchForLosses(this.folder, () => (this.#hasLostRun = true));
    await callOperator(home, 'RecordStart', plan);
    const { role } = request.role ? await callOperator(home, 'RoleStart', { id }) : {};
    const ofRole = role && { ...(await readRoleVariables(home, role)), [OUTER_ROLE]: role };
    const userConfig = tryOr(() => newHome().config, undefined);
    const hasPassphrase = readVariable('KEYSPAN_PASSPHRASE') !== undefined;
    const command = { plan, home: home.root, ...setUp, userConfig, hasPassphrase };
    return { ...announceCommand(command), ...ofRole };
  }

  /** Reads the records so far, of the installations that answer. */
  async peek(): Promise<RunRecord[]> {
    const read = ({ home, record }: Registration): RunRecord | Promise<RunRecord | never[]> =>
      record ??
      callOperator(findOriginalHome(home), 'RecordRead', { id: this.#id }).catch(() => []);
    return (await Promise.all(this.#list().map(async (one) => await read(one)))).flat();
  }

  /** Takes the records of the other installations. Call it before their daemons are killed. */
  async finishOthers(): Promise<(RunRecord | Gap)[]> {
    for (const path of listRegistrations(this.folder)) {
      if (!this.#others.has(path) && readRegistration(path).home !== this.#home.root)
        this.#others.set(path, this.#finishOther(path));
    }
    return await Promise.all(this.#others.values());
  }

  /**
   * Stops the daemons that the command has started and left running.
   * @param isSparing leaves those alone whose homes outlast the run
   */
  async stopOthers({ isSparing = false } = {}): Promise<void> {
    const stop = async ({ home, daemon, isInner }: Registration): Promise<void> => {
      if (isSparing && home !== locateReplacement(this.folder)) return;
      if (!isInner || !daemon || !isRunning(daemon)) return;
      signalUnlessGone(daemon.pid, 'SIGTERM');
      await waitForExit(daemon.pid, LIMITS.ephemeral_stop_timeout_ms);
    };
    await Promise.all(this.#list().map(stop));
  }

  async finish(): Promise<Recorded> {
    const own = this.#list().filter(({ home }) => home === this.#home.root);
    if (own.length === 0) return { loss: `the command has deleted ${this.folder}` };
    if (own.length > 1) return { loss: "Keyspan's daemon was restarted during the run" };
    try {
      const record = await callLongRunning(this.#home, 'RecordFinish', { id: this.#id });
      // a process that the command has left may have started another installation since
      const others = await this.finishOthers();
      const records = others.filter((one) => 'version' in one);
      const merged = mergeRecords([record, ...records]);
      const gaps = [
        ...merged.gaps,
        ...others.filter((one) => 'kind' in one),
        ...this.#listNotedGaps(record),
        ...findDifferences(merged, records),
      ];
      // the replacement has taken its port
      const hasLastingChange =
        merged.hasLastingChange || readReplacement(this.folder) !== undefined;
      return { record: { ...merged, gaps, hasLastingChange } };
    } catch (error) {
      return { loss: explainLostDaemon(error) };
    }
  }

  [Symbol.dispose](): void {
    this.#watch?.[Symbol.dispose]();
    rmSync(this.folder, { recursive: true, force: true });
  }

  #list(): Registration[] {
    return listRegistrations(this.folder).map(readRegistration);
  }

  /** Its parameter is about the command's own installation. */
  #listNotedGaps({ requests: { requests, setUpRequests } }: RunRecord): Gap[] {
    const { folder } = this;
    // a WebSocket client has followed the inherited variables, or has not waited for `up`
    const { options: subject = '', earlierRequests = Infinity } = readReplacement(folder) ?? {};
    const hasMissedUp = requests - setUpRequests > earlierRequests && !wasJoined(folder);
    const all = mergeGaps([
      ...listGaps(folder),
      ...(hasMissedUp ? [{ kind: 'ignored-option', subject, count: 1 } as const] : []),
      ...(this.#hasLostRun ? [LOST_RUN] : []),
    ]);
    return all.filter(({ kind, count }) => kind !== 'shared-installation' || count > 1);
  }

  async #finishOther(path: string): Promise<RunRecord | Gap> {
    const { home, daemon, record } = readRegistration(path);
    if (record) return record;
    if (daemon && isRunning(daemon)) {
      try {
        return await callOperator(findOriginalHome(home), 'RecordFinish', { id: this.#id });
      } catch {
        // a daemon that is stopping saves its record
        await waitForExit(daemon.pid, LIMITS.ephemeral_stop_timeout_ms);
      }
    }
    return (
      readRegistration(path).record ?? { kind: 'unreached-installation', subject: home, count: 1 }
    );
  }
}

/** Lists where the command has changed what was to be judged. */
function findDifferences({ role, library }: RunRecord, others: readonly RunRecord[]): Gap[] {
  const isChanged = role !== undefined && role.policies.length > 1;
  const watched = new Set(library === undefined ? [] : others.flatMap((one) => one.library ?? []));
  watched.delete(library ?? '');
  return [
    ...(isChanged ? [{ kind: 'changed-role', subject: role.arn, count: 1 } as const] : []),
    ...[...watched].map((subject) => ({ kind: 'other-library', subject, count: 1 }) as const),
  ];
}
