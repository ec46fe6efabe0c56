import { KeyspanError, rewordError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { summarizePlan, type AdviceContext } from '../../core/recovery/recovery-advice.js';
import type { RecoveryPlan } from '../../core/recovery/recovery-rule.js';

/** The error of a recovery whose next step is up to the operator. */
export function refuseWithPlan(
  problem: string,
  plan: RecoveryPlan,
  context: AdviceContext,
): KeyspanError {
  const kind = plan.step === 'adopt-store' ? 'old-store' : 'no-hsm-started';
  const isAboutHsms = plan.step === 'start-hsms' || plan.step === 'wait';
  const subject = isAboutHsms ? ' The key material need not be lost.' : '';
  const message = `${problem}${subject} ${summarizePlan(plan, context)}`;
  return new KeyspanError('KeyspanRefused', message, withKind(kind));
}

/** Adds to an error what a recovery had changed before it. */
export function mentionChanges(error: unknown, changes: readonly string[]): unknown {
  if (changes.length === 0) return error;
  const mention = `The recovery had already made these changes: ${changes.join(' ')}`;
  return rewordError(error, (message) => `${message}\n${mention}`);
}
