import { parse } from 'node:path';
import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import type {
  InstallationStatus,
  TokenContents,
  TokenStatus,
} from '../../protocol/keyspan/operator.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { readKeyFiles } from './key-files.js';
import { tokenTable } from '../status-text.js';
import { EXIT, note, printResult, table } from '../../terminal/output.js';
import { Passwords, readPasswordFile } from '../../terminal/passwords.js';
import { confirm } from '../../terminal/prompt.js';
import { checkTokens } from '../../installation/softhsm/token-option.js';
import { addHome } from '../../terminal/advised-home.js';

interface PinOptions extends SharedOptions {
  readonly pin?: string;
  readonly pinFile?: string;
}

interface SoPinOptions {
  readonly soPin?: string;
  readonly soPinFile?: string;
}

interface CreateOptions extends PinOptions, SoPinOptions {
  readonly label: string;
}

interface OneToken extends PinOptions {
  /** a label or a serial number */
  readonly token: string;
  readonly yes?: boolean;
}

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

const readPin = (pin: string | undefined, file: string | undefined): string | undefined =>
  file === undefined ? pin : readPasswordFile(file);

/** Says where applications find tokens when the installation has another profile. */
function explainProfile({ settings, ephemeral }: InstallationStatus): string {
  const instead = settings?.['softhsm']
    ? 'With --softhsm, programs keep their tokens in their own directories: use softhsm2-util.'
    : 'In this profile each cluster is a token, as `keyspan pkcs11 show` shows.';
  const restart = sh`keyspan restart --pkcs11-profile softhsm`;
  const remedy = ephemeral
    ? 'add --pkcs11-profile softhsm to the command that starts this temporary installation'
    : `run \`${restart}\``;
  return `Tokens need the softhsm profile. ${instead} To switch, ${remedy}.`;
}

export async function listTokens(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  // tokens from an earlier start are kept in every profile
  const { tokens } = await callOperator(home, 'TokenList');
  if (!status.tokens) note(addHome(explainProfile(status)));
  if (options.json || tokens.length > 0) return printResult(options, tokens, tokenTable(tokens));
  if (status.tokens)
    note(addHome('There are no tokens yet. Create one with: keyspan token create LABEL'));
  return EXIT.ok;
}

/** Creates a token as `up --token` does, so that `keyspan env` then names it and its PIN. */
export async function createToken({ label, ...options }: CreateOptions): Promise<number> {
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  if (!status.tokens) throw usage(addHome(explainProfile(status)));
  const taken = new KeyspanError('KeyspanRefused', line`The token ${label} already exists.`);
  if (status.tokens.some((one) => one.label === label)) throw taken;
  const soPin = readPin(options.soPin, options.soPinFile);
  // checkTokens has the rules
  using pins = new Passwords('PIN', (typed) => typed);
  const pin = options.pin ?? (await pins.readNew(label, options.pinFile));
  const spec = { label, pin, ...(soPin !== undefined && { soPin }) };
  const tokens = checkTokens([spec], () => 'the token');
  const { present, unavailable } = await callLongRunning(home, 'TokenSeed', { tokens });
  if (present > 0) throw taken;
  if (unavailable) {
    throw new KeyspanError('KeyspanRefused', 'A token needs an HSM. Run `keyspan hsm add`.');
  }
  const token = await findToken(home, label);
  return printResult(options, token, line`Created the token ${label} in slot ${`${token.slot}`}.`);
}

/** Applications can give several tokens the same label, but not the same serial number. */
async function findToken(home: Home, name: string): Promise<TokenStatus> {
  const { tokens } = await callOperator(home, 'TokenList');
  const labelled = tokens.filter(({ label }) => label === name);
  const found = tokens.find(({ serial }) => serial === name);
  if (!found && labelled.length > 1) {
    const serials = labelled.map(({ serial }) => serial).join(', ');
    throw usage(line`Several tokens have the label ${name}. Give a serial number: ${serials}.`);
  }
  const token = found ?? labelled[0];
  if (token) return token;
  throw usage(line`There is no token ${name}. \`keyspan token list\` shows the tokens.`);
}

export async function showToken(options: OneToken): Promise<number> {
  const home = findHome(options.home);
  const token = await findToken(home, options.token);
  const pin = readPin(options.pin, options.pinFile);
  const contents =
    (pin === undefined && (await readWithKnownPin(home, token))) ||
    (await callLongRunning(home, 'TokenShow', { serial: token.serial, pin }));
  printResult(options, contents, formatContents(contents));
  const { objects, lostObjects = 0 } = contents.token;
  const hidden = objects - lostObjects - contents.total;
  if (pin === undefined && hidden > 0) note(`Private objects: ${hidden}. --pin shows them.`);
  return EXIT.ok;
}

/** Uses the PIN that `keyspan env` prints, if it is this token's and has not been changed. */
async function readWithKnownPin(
  home: Home,
  { serial, slot }: TokenStatus,
): Promise<TokenContents | undefined> {
  const { token } = await callOperator(home, 'TokenDefault');
  if (token?.slot !== slot || !token.pin) return undefined;
  return await callLongRunning(home, 'TokenShow', { serial, pin: token.pin }).catch(
    (error: unknown) => {
      if (error instanceof ServiceError && error.code === 'KeyspanRefused') return undefined;
      throw error;
    },
  );
}

interface ImportOptions extends OneToken {
  readonly files: readonly [string, ...string[]];
  readonly label?: string;
  readonly id?: string;
  readonly password?: string;
  readonly passwordFile?: string;
}

export async function importKey(options: ImportOptions): Promise<number> {
  const { files, id, label = parse(files[0]).name } = options;
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  if (!status.tokens) throw usage(addHome(explainProfile(status)));
  const token = await findToken(home, options.token);
  using passwords = new Passwords();
  const material = await readKeyFiles(
    files,
    async (path) => options.password ?? (await passwords.read(path, options.passwordFile)),
  );
  const imported = await withUserPin(home, token, options, (pin) =>
    callLongRunning(home, 'TokenImport', { serial: token.serial, pin, label, id, ...material }),
  );
  const text =
    line`Imported into the token ${token.label}:` + `\n${formatObjects(imported.objects)}`;
  return printResult(options, imported, text);
}

/**
 * Does the work with the PIN of the options, or else with the one that `keyspan env` prints, which
 * an application may have changed.
 * @param options `others` names further ways to log in, as the end of a sentence
 */
async function withUserPin<T>(
  home: Home,
  { slot, label }: TokenStatus,
  options: PinOptions & { readonly others?: string },
  work: (pin: string) => Promise<T>,
): Promise<T> {
  const given = readPin(options.pin, options.pinFile);
  if (given !== undefined) return await work(given);
  const advice = `with --pin or --pin-file${options.others ?? ''}.`;
  const { token: known } = await callOperator(home, 'TokenDefault');
  if (known?.slot !== slot || !known.pin) {
    throw usage(line`Give the PIN of the token ${label} ${advice}`);
  }
  return await work(known.pin);
}

interface ChangePinOptions extends OneToken, SoPinOptions {
  readonly newPin?: string;
  readonly newPinFile?: string;
}

export async function changePin(options: ChangePinOptions): Promise<number> {
  const home = findHome(options.home);
  const token = await findToken(home, options.token);
  const { serial, label } = token;
  const soPin = readPin(options.soPin, options.soPinFile);
  if (soPin !== undefined && (options.pin ?? options.pinFile) !== undefined) {
    throw usage('Give either the old PIN or the SO PIN.');
  }
  // the daemon has the rules
  using pins = new Passwords('PIN', (typed) => typed);
  const change = async (role: 'user' | 'so', pin: string): Promise<TokenStatus> => {
    const newPin = options.newPin ?? (await pins.readNew(label, options.newPinFile));
    return await callLongRunning(home, 'TokenChangePin', { serial, role, pin, newPin });
  };
  const others = ", or the security officer's with --so-pin";
  const changed = await (soPin === undefined
    ? withUserPin(home, token, { ...options, others }, (pin) => change('user', pin))
    : change('so', soPin));
  return printResult(options, changed, line`Changed the PIN of the token ${label}.`);
}

const formatContents = ({ token, objects }: TokenContents): string =>
  [tokenTable([token]), ...(objects.length > 0 ? [formatObjects(objects)] : [])].join('\n\n');

function formatObjects(objects: TokenContents['objects']): string {
  const rows = objects.map((object) => [
    object.class.replace('CKO_', ''),
    [object.type?.replace('CKK_', '') ?? '-', object.size ?? ''].join(' '),
    object.label || '-',
    object.id || '-',
    object.isPrivate ? 'yes' : 'no',
  ]);
  return table(['OBJECT', 'TYPE', 'LABEL', 'ID', 'PRIVATE'], rows);
}

export async function deleteToken(options: OneToken): Promise<number> {
  const home = findHome(options.home);
  const { label, serial } = await findToken(home, options.token);
  if (!options.yes && !(await confirm(line`Delete the token ${label} with all its objects?`))) {
    note('Nothing was changed.');
    return EXIT.failed;
  }
  const deleted = await callLongRunning(home, 'TokenDelete', { serial });
  return printResult(options, deleted, line`Deleted the token ${label}.`);
}
