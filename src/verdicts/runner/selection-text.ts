import { line } from '../../core/text/printable-text.js';
import type { ProgramSelection } from '../../protocol/keyspan/record.js';

export const describeIgnored = (selection: ProgramSelection | undefined): string | undefined =>
  selection?.ignored.length ? line`--program left out ${selection.ignored.join(', ')}.` : undefined;

/** A misspelled name must not look like a program without faults. */
export function describeSilent(selection: ProgramSelection | undefined): string | undefined {
  if (!selection?.silent.length) return undefined;
  const silent = line`No program named ${selection.silent.join(' or ')} made a call.`;
  return [silent, describeIgnored(selection)].filter(Boolean).join(' ');
}
