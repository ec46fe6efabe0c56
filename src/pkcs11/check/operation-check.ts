import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { Breach, RuleSet } from '../../protocol/rules/cloudhsm-rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { dataMaxIn, type MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { nameMechanism } from '../../protocol/p11/names.js';
import { SIGNING_DETECTORS } from '../server/cloudhsm/fips-rules.js';
import { cipherOverhead } from '../server/operations/cipher-operation.js';
import type { FinishedCall } from '../trace/tracer.js';
import { adviseOnDataSize } from './advice.js';

interface Operation {
  readonly info: MechanismInfo;
  /** the number of input bytes so far, excluding a ciphertext's authentication tag */
  bytes: number;
}

const OPERATION_CALL = /^C_(Encrypt|Decrypt|Sign|Verify)(Init|Update|Final|)$/;

/** Checks the data of one application's operations. */
export class OperationCheck {
  /** by session and kind (Encrypt, Decrypt, Sign or Verify) */
  readonly #operations = new BoundedMap<Operation>(4 * LIMITS.p11_sessions_max);
  readonly #rules: RuleSet;

  constructor(rules: RuleSet) {
    this.#rules = rules;
  }

  /** @param info undefined if CloudHSM would not start the operation */
  start(call: P11CallName, { request }: FinishedCall, info: MechanismInfo | undefined): void {
    const kind = OPERATION_CALL.exec(call)?.[1];
    if (kind === undefined) return;
    const [session, { parameter }] = request.args as [number, P11Mechanism];
    const key = `${session} ${kind}`;
    if (!info) return void this.#operations.delete(key);
    const hasTag = kind === 'Decrypt' && parameter?.kind === 'gcm';
    this.#operations.set(key, { info, bytes: hasTag ? -cipherOverhead(info, parameter) : 0 });
  }

  checkStep(call: P11CallName, { request, result }: FinishedCall): Breach[] {
    const [, kind, step] = OPERATION_CALL.exec(call) ?? [];
    const [session, data] = request.args as [number, Uint8Array | null];
    const operation = this.#operations.get(`${session} ${kind}`);
    const output = result.values?.[0];
    // a call that returned only a length has not consumed its input
    if (!operation || typeof output === 'number') return [];
    const { info } = operation;
    const name = nameMechanism(info.type);
    if (step === 'Update' && info.pieces === 'never') {
      const reason = `${name} is single-part only on CloudHSM`;
      const advice = `Pass all the data to C_${kind} in one call.`;
      return [{ rule: 'single-part', subject: `${call} with ${name}`, reason, advice }];
    }
    // block modes have no size limit in multi-part operations
    const max = step === 'Update' && info.pieces === 'blocks' ? 0 : dataMaxIn('cloudhsm', info);
    const before = operation.bytes;
    if (step !== 'Final') operation.bytes += data?.length ?? 0;
    if (max && before <= max && operation.bytes > max) {
      const subject = `more than ${max} bytes with ${name}`;
      return [{ rule: 'data-size', subject, advice: adviseOnDataSize(info, { kind, max }) }];
    }
    if (kind !== 'Sign' || !(output instanceof Uint8Array)) return [];
    // the signature tells the size of the key
    const sizes = { inputBytes: operation.bytes, signatureBytes: output.length };
    return this.#rules.find(SIGNING_DETECTORS, { info, ...sizes });
  }
}
