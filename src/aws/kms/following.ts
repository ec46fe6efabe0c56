// KMS on a machine that follows a leader (src/machines/DESIGN.md).
import type { Call } from '../../core/call.js';
import { isKmsAction, isMutating } from '../../protocol/aws/kms.js';
import type { Encoding } from '../codecs/parser.js';
import { getDeclaration } from './action-table.js';
import type { KmsCaller, KmsResponse } from './requests/request.js';

/** The arguments of `Kms.perform`. */
export interface KmsCall {
  readonly action: string;
  readonly params: unknown;
  readonly encoding: Encoding;
  readonly caller: KmsCaller;
  readonly call: Call;
  readonly door: string;
}

/** Sees each request first. It returns undefined for one that this daemon may serve itself. */
export type KmsForwarder = (request: KmsCall) => Promise<KmsResponse> | undefined;

/** Whether a request may write, or needs to know what all machines have done. */
export function needsLeader({ action, params, caller }: KmsCall): boolean {
  if (!isKmsAction(action)) return false;
  if (isMutating(action) || getDeclaration(action).needsLeader) return true;
  if (action !== 'DescribeKey' && caller.origin?.viaService === undefined) return false;
  // AWS managed keys are created on first use
  const isManaged = (value: unknown): boolean =>
    typeof value === 'string' && value.includes('alias/aws/');
  return Object.values(params ?? {}).some(isManaged);
}
