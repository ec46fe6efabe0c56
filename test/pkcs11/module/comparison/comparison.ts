import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../../../src/installation/operator-client.js';
import { pause } from '../../../../src/core/deadline.js';
import { CKR, ckrName } from '../../../../src/core/pkcs11.js';
import { loadModuleProfile } from '../../../../src/hsm/token/softhsm.js';
import { DaemonFixture, eventually, signal } from '../../../support/daemon/daemon-fixture.js';
import { ModulePrograms } from '../../../support/pkcs11/p11-module.js';
import { Interpreter } from './interpreter.js';
import type { Call, Script } from './script.js';

/** A script that SoftHSM2's crash cuts shorter may have no token to lose yet. */
const KILLED_CALLS_MIN = 100;
const SHOWN_CALLS = 12;

const getCode = (results: string): number => parseInt(results, 16);
/** After other errors the standard leaves the output undefined. */
const WITH_OUTPUT: ReadonlySet<number> = new Set([
  CKR.OK,
  CKR.BUFFER_TOO_SMALL,
  CKR.ATTRIBUTE_SENSITIVE,
  CKR.ATTRIBUTE_TYPE_INVALID,
]);

/** What the crash guard returns for a key with an empty number or an unknown curve. */
const GUARDED: Readonly<Record<string, number>> = {
  C_WrapKey: CKR.GENERAL_ERROR,
  C_UnwrapKey: CKR.GENERAL_ERROR,
  C_DeriveKey: CKR.GENERAL_ERROR,
  C_VerifyInit: CKR.KEY_TYPE_INCONSISTENT,
};

/** Keyspan refuses what can crash SoftHSM2 first, even if SoftHSM2 would stop at another error. */
const isPrecaution = (call: Call, code: number): boolean =>
  call.followsMistake && GUARDED[call.name] === code;

/** The HSMs' OpenSSL answers bad PKCS #1 padding with random bytes. An older one fails. */
const isImplicitRejection = (call: Call, expected: string, actual: string): boolean =>
  call.mayHaveBadPadding === true &&
  getCode(expected) === CKR.GENERAL_ERROR &&
  getCode(actual) === CKR.OK;

function describe(call: Call, results: string | undefined): string {
  if (results === undefined) return 'a crash';
  const code = getCode(results);
  const output = WITH_OUTPUT.has(code) ? results.replace(/^\w+/, '') : '';
  return ckrName(code) + (call.mask?.(output) ?? output);
}

/** Runs scripts on SoftHSM2 and on Keyspan's softhsm profile, and keeps the score. */
export class Comparison implements AsyncDisposable {
  readonly counts = { calls: 0, successes: 0, crashes: 0, kills: 0 };
  /** the first difference of each script */
  readonly differences: string[] = [];
  readonly listedMechanisms = new Set<number>();
  readonly provenMechanisms = new Set<number>();
  readonly #programs = new ModulePrograms();
  readonly #daemon = DaemonFixture.prepare();
  #interpreter = '';
  #module = '';
  /** the HSMs' processes that should be running */
  #pids: unknown[] = [];

  async start(): Promise<void> {
    writeFileSync(this.#daemon.home.config, 'pkcs11Profile: softhsm\n');
    const [module] = await Promise.all([this.#programs.module(), this.#daemon.up({ hsms: 3 })]);
    this.#module = module;
    this.#interpreter = await this.#programs.program('interpreter', { isSanitized: false });
    await this.#countRestarts();
  }

  /** Starts an application on SoftHSM2 itself, without tokens. */
  startSoftHsm(): Interpreter {
    const tokens = join(this.#programs.folder, 'tokens');
    const configuration = join(this.#programs.folder, 'softhsm2.conf');
    rmSync(tokens, { recursive: true, force: true });
    mkdirSync(tokens);
    writeFileSync(configuration, `directories.tokendir = ${tokens}\nlog.level = ERROR\n`);
    const { library } = loadModuleProfile();
    return new Interpreter(this.#interpreter, library, { SOFTHSM2_CONF: configuration });
  }

  /** Starts an application on Keyspan, without tokens. */
  async startKeyspan(): Promise<Interpreter> {
    const { home } = this.#daemon;
    const { tokens } = await callOperator(home, 'TokenList');
    for (const { serial } of tokens) await callOperator(home, 'TokenDelete', { serial });
    const env = { KEYSPAN_PKCS11_SOCKET: home.pkcs11Socket };
    return new Interpreter(this.#interpreter, this.#module, env);
  }

  /** Compares a script up to its end or SoftHSM2's crash. A durable one has its HSM killed. */
  async run(name: string, script: Script): Promise<void> {
    // after a dangling pointer, SoftHSM2 may have a search or half an object that Keyspan has not
    const end = script.calls.findIndex((call) => call.hasDanglingPointer) + 1 || undefined;
    const all = script.calls.slice(0, end).map(({ line }) => line);
    const expected = await this.startSoftHsm().send(all).finish();
    const lines = all.slice(0, expected.length + 1);
    const keyspan = await this.startKeyspan();
    const kills = script.isDurable && lines.length > KILLED_CALLS_MIN ? 1 : 0;
    const actual = await (kills ? this.#runWithKill(keyspan, lines) : keyspan.send(lines).finish());
    const calls = script.calls.slice(0, lines.length);
    await this.#hideRandomResults(calls, expected, actual);
    const at = calls.findIndex((call, i) => !this.#agrees(call, expected[i], actual[i]));
    const restarts = await this.#countRestarts();
    const call = calls[at];
    if (call) {
      const [own, wanted] = [actual, expected].map((results) => describe(call, results[at]));
      const history = lines.map((line, i) => `  ${line} -> ${expected[i]?.slice(0, 20)}`);
      const shown = history
        .slice(0, at + 1)
        .slice(-SHOWN_CALLS)
        .join('\n');
      this.differences.push(`${name}, ${call.name}: SoftHSM2 ${wanted}, Keyspan ${own}\n${shown}`);
    }
    if (restarts !== kills) {
      this.differences.push(`${name}: ${restarts} HSMs restarted, up to ${lines.at(-1)}`);
    }
  }

  /**
   * Some mistakes make a result random: blinding does that to the signatures of an RSA key with the
   * wrong exponent. Such a result differs in a second run of SoftHSM2 too, so only its code counts.
   */
  async #hideRandomResults(calls: Call[], expected: string[], actual: string[]): Promise<void> {
    const hasOtherOutput = (results: string[], i: number): boolean => {
      const [call, wanted, own] = [calls[i] as Call, expected[i], results[i]];
      if (wanted === undefined || own === undefined) return false;
      return getCode(wanted) === getCode(own) && describe(call, wanted) !== describe(call, own);
    };
    const suspects = [...calls.keys()].filter((i) => hasOtherOutput(actual, i));
    if (suspects.length === 0) return;
    const lines = calls.map(({ line }) => line);
    const again = await this.startSoftHsm().send(lines).finish();
    for (const i of suspects) if (hasOtherOutput(again, i)) actual[i] = expected[i] as string;
  }

  /** How many HSMs have a new process since the last count. */
  async #countRestarts(): Promise<number> {
    const before = this.#pids;
    this.#pids = (await this.#daemon.allActive()).map(({ pid }) => pid);
    return this.#pids.filter((pid) => !before.includes(pid)).length;
  }

  /** Kills the HSM that serves the first token, while the calls after the first third run. */
  async #runWithKill(keyspan: Interpreter, lines: readonly string[]): Promise<string[]> {
    const third = Math.floor(lines.length / 3);
    await keyspan.send([...lines.slice(0, third), 'flush']).waitForResults(third);
    const { tokens } = await callOperator(this.#daemon.home, 'TokenList');
    const hsms = await this.#daemon.hsms();
    const victim = hsms.find(({ id }) => id === tokens[0]?.hsm) ?? hsms[0];
    keyspan.send(lines.slice(third, 2 * third));
    await pause(lines.length % 30);
    signal(victim?.pid, 'SIGKILL');
    this.counts.kills += 1;
    const results = await keyspan.send(lines.slice(2 * third)).finish();
    const findSuccessor = async (): Promise<unknown> =>
      (await this.#daemon.hsms()).find(({ id, pid }) => id === victim?.id && pid !== victim.pid);
    await eventually(findSuccessor, 'a restarted HSM');
    return results.filter((_, i) => i !== third);
  }

  /** Compares one call, and counts it. */
  #agrees(call: Call, expected: string | undefined, actual: string | undefined): boolean {
    if (actual === undefined) return false;
    const isDone = getCode(actual) === CKR.OK;
    if (call.name.startsWith('C_')) {
      this.counts.calls += 1;
      this.counts.successes += Number(isDone);
    }
    if (expected === undefined) {
      this.counts.crashes += 1;
      return !isDone;
    }
    if (call.hasDanglingPointer && !isDone) return true;
    if (isPrecaution(call, getCode(actual)) && getCode(expected) !== CKR.OK) return true;
    if (isImplicitRejection(call, expected, actual)) return true;
    if (isDone && call.proves !== undefined) this.provenMechanisms.add(call.proves);
    if (call.name === 'C_GetMechanismList') this.#noteMechanisms(expected);
    return describe(call, expected) === describe(call, actual);
  }

  #noteMechanisms(results: string): void {
    for (const type of /=(\w*)/.exec(results)?.[1]?.match(/.{1,16}/g) ?? []) {
      this.listedMechanisms.add(Buffer.from(type.padEnd(16, '0'), 'hex').readUInt32LE());
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#programs[Symbol.dispose]();
    await this.#daemon[Symbol.asyncDispose]();
  }
}
