import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import type { Home } from '../../core/system/home.js';
import { announceCommand } from '../../installation/home/record-folder.js';
import { createTemporaryFolder } from '../../installation/home/temporary-folder.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { OUTER_ROLE, readRoleVariables } from '../../installation/role-variables.js';
import type { RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import { explainLostDaemon } from './lost-daemon.js';
import { inviteInnerRuns } from './outer-installation.js';

export type RecordRequest = Partial<Pick<RecordPlan, 'programs' | 'check' | 'drill' | 'role'>>;

export type Recorded =
  | { readonly record: RunRecord; readonly loss?: undefined }
  /** `loss` says why there is no record */
  | { readonly record?: undefined; readonly loss: string };

/** The runner's side of the record of one run. */
export class RunRecording implements Disposable {
  /** Its path is in the environment of the command's processes, and of no others. */
  readonly folder = createTemporaryFolder();
  readonly #id = randomUUID();
  readonly #home: Home;

  constructor(home: Home) {
    this.#home = home;
  }

  /**
   * @returns the variables that the command needs besides those of the installation
   * @throws the errors of `callOperator`
   */
  async start(request: RecordRequest): Promise<Record<string, string>> {
    const [home, id] = [this.#home, this.#id];
    const plan = { ...request, id, owner: process.pid, folder: this.folder };
    await callOperator(home, 'RecordStart', plan);
    const { role } = request.role ? await callOperator(home, 'RoleStart', { id }) : {};
    const ofRole = role && { ...(await readRoleVariables(home, role)), [OUTER_ROLE]: role };
    return { ...announceCommand({ plan }), ...inviteInnerRuns(home), ...ofRole };
  }

  async finish(): Promise<Recorded> {
    try {
      return { record: await callLongRunning(this.#home, 'RecordFinish', { id: this.#id }) };
    } catch (error) {
      return { loss: explainLostDaemon(error) };
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
