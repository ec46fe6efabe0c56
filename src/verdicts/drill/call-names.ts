import type { DrillObservation } from '../../protocol/keyspan/drill/drill.js';
import { nameForJava } from '../runner/java-names.js';

/** Names a call as the application's author knows it. */
export function nameCall(call: string, { isJava = false } = {}): string {
  const javaName = isJava ? nameForJava(call) : undefined;
  return javaName ?? call.replace(/^kms:/, '');
}

export const nameOwnCall = (
  call: string,
  { jceCalls }: Pick<DrillObservation, 'jceCalls'>,
): string => nameCall(call, { isJava: jceCalls.includes(call) });
