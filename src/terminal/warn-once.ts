import { note } from './output.js';

const warnings = new Set<string>();

/** Prints a warning only the first time, because a drill may start several installations. */
export function warnOnce(warning: string | undefined): void {
  if (warning === undefined || warnings.has(warning)) return;
  warnings.add(warning);
  note(warning);
}
