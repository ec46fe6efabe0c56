// JavaScript callers have no compiler to notice a misspelt option.
import { KeyspanError } from '../core/errors.js';
import { packageFile } from '../core/package-file.js';
import { line } from '../core/text/printable-text.js';
import { FLAGS } from '../settings/flags.js';

/** A flag without help is internal, and a test's installation is always ephemeral. */
const SETTINGS = FLAGS.filter(({ name, help }) => help !== undefined && name !== 'ephemeral');
const COMMON_OPTIONS = [...SETTINGS.map(({ option }) => option), 'token', 'timeout'];

/**
 * @param own the caller's options besides those of every installation
 * @throws KeyspanError KeyspanUsage
 */
export function refuseUnknownOptions(options: object, own: readonly string[]): void {
  const known = new Set([...COMMON_OPTIONS, ...own]);
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.has(name)) continue;
    const page = packageFile('docs/reference/javascript-api.md');
    const message = line`Keyspan has no option ${name}. ${page} lists the options.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
}
