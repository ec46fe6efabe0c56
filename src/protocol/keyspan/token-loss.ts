// What the commands and the console say about a token of the `softhsm` profile that has lost files.
import { line } from '../../core/text/printable-text.js';
import type { Remedy } from './key-actions.js';
import type { TokenStatus } from './operator.js';

export const TOKEN_LOSS_REMEDY: Remedy = {
  advice: 'See which backups have what is lost, and bring it back.',
  commands: ['keyspan cluster check', 'keyspan cluster recover-lost'],
};

/** @returns a sentence for each token that has lost something */
export const describeTokenLosses = (tokens: readonly TokenStatus[]): string[] =>
  tokens.flatMap(({ label, serial, isLost, lostObjects = 0 }) => {
    const lost: string[] = [];
    if (isLost) lost.push('its label and PINs');
    if (lostObjects > 0) lost.push(lostObjects === 1 ? '1 object' : `${lostObjects} objects`);
    if (lost.length === 0) return [];
    return line`The token ${label || serial} has lost ${lost.join(', and ')}.`;
  });
