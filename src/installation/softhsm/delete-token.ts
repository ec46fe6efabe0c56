// `softhsm2-util --delete-token` for Keyspan's tokens, with the real tool's output and exit codes.
// native-config/bin/softhsm2-util runs it as: delete-token.cjs HOME ARGUMENTS…
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../operator-client.js';
import { note, print } from '../../terminal/output.js';

/**
 * The exit code that tells the wrapper script to pass the arguments to the real tool, which then
 * prints its usage.
 */
const NOT_A_DELETION = 3;
const SERIAL_BYTES = 16;
const LABEL_BYTES = 32;

const ACTIONS = ['delete-token', 'import', 'init-token', 'show-slots', 'help', 'version'];
const WITH_VALUE = 'file-pin id import label module pin serial slot so-pin token'.split(' ');
const OPTIONS = [...new Set([...ACTIONS, ...WITH_VALUE, 'aes', 'force', 'free', 'no-public-key'])];

/**
 * Parses the arguments as getopt_long does: options may be abbreviated, and non-option arguments
 * are ignored.
 * @returns undefined unless `--delete-token` is the only action and all options are valid
 */
function parseDeletion(args: readonly string[]): Map<string, string> | undefined {
  const words = [...args];
  const options = new Map<string, string>();
  for (let word = words.shift(); word !== undefined && word !== '--'; word = words.shift()) {
    if (!/^-./.test(word)) continue;
    const [, prefix = '', attached] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const [name, ambiguous] = OPTIONS.filter((one) => one.startsWith(prefix));
    if (name === undefined || ambiguous !== undefined) return undefined;
    const hasValue = WITH_VALUE.includes(name);
    const value = attached ?? (hasValue ? words.shift() : undefined);
    if (hasValue !== (value !== undefined)) return undefined;
    if (ACTIONS.includes(name) && (name !== 'delete-token' || options.has(name))) return undefined;
    options.set(name, value ?? '');
  }
  return options.has('delete-token') ? options : undefined;
}

/** @throws Error with the real tool's message */
async function deleteToken(root: string, options: ReadonlyMap<string, string>): Promise<void> {
  const [serial, label] = [options.get('serial'), options.get('token')];
  if (serial === undefined && label === undefined) {
    throw new Error('A token must be supplied. Use --serial <serial> or --token <label>');
  }
  if (Buffer.byteLength(serial ?? '') > SERIAL_BYTES) throw new Error('--serial is too long.');
  if (Buffer.byteLength(label ?? '') > LABEL_BYTES) throw new Error('--token is too long.');
  const home = findHome(root);
  const { tokens } = await callOperator(home, 'TokenList');
  const found = tokens.filter((one) => matches(one.serial, serial) && matches(one.label, label));
  const criteria = [serial !== undefined && 'serial', label !== undefined && 'token label'];
  for (const token of found) {
    print(`Found token (${token.serial}) with matching ${criteria.filter(Boolean).join(' and ')}.`);
  }
  const [token, another] = found;
  if (another) throw new Error('Found multiple matching tokens.');
  if (!token) throw new Error('Could not find a token using --serial or --token.');
  await callOperator(home, 'TokenDelete', { serial: token.serial });
  print(`The token (${token.serial}) has been deleted.`);
}

/** PKCS #11 pads labels and serial numbers with spaces. */
const matches = (actual: string, wanted: string | undefined): boolean =>
  wanted === undefined || actual === wanted.replace(/ +$/, '');

const [root = '', ...args] = process.argv.slice(2);
const deletion = parseDeletion(args);
if (deletion) {
  deleteToken(root, deletion).catch((error: unknown) => {
    note(`ERROR: ${(error as Error).message}`);
    process.exitCode = 1;
  });
} else {
  process.exitCode = NOT_A_DELETION;
}
