import { ERRORS, isErrorCode } from '../core/errors.js';
import { packageFile } from '../core/package-file.js';
import { printable } from '../core/text/printable-text.js';
import { referToTroubleshooting } from '../core/troubleshooting.js';

/** Errors as people read them on a terminal: a sentence, and a hint at what to do. */
const attached = new WeakMap<object, string>();

/** Attaches a hint to an error without changing its message. */
export function withHint<T>(error: T, hint: string | undefined): T {
  if (hint !== undefined && error instanceof Object) attached.set(error, hint);
  return error;
}

const FOREIGN_FOLDER =
  'The client folder may belong to another installation, or to one that has since been deleted ' +
  "and created again. Issue a new folder on the daemon's machine.";

/** Each pattern is matched against `CODE: MESSAGE`, and the first match wins. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^KeyspanNotRunning/, 'Start it with `keyspan up -d`, or select another home with --home.'],
  [
    /^\w*AccessDenied/,
    '`keyspan audit tail --denied` shows why, and what would allow it. ' +
      referToTroubleshooting('AccessDenied'),
  ],
  [
    /client certificate (?:\w+ has been revoked|expired)/,
    '`keyspan cert issue --principal ARN --out DIR` issues another.',
  ],
  [/ through http:.*no such cluster or HSM/, FOREIGN_FOLDER],
  // OpenSSL's messages for a certificate from an unknown CA
  [/ through http:.*(?:unable to (?:verify|get)|self.signed|signature failure)/, FOREIGN_FOLDER],
  [/^KeyspanConnection: The CA of .* is not trusted/, FOREIGN_FOLDER],
  [/^NotFoundException: Alias/, '`keyspan key list` shows the aliases of all regions.'],
  [/^NotFoundException/, '`keyspan key list` shows the keys, and their regions if they differ.'],
  [/^AlreadyExistsException/, 'Choose another name; `keyspan key list` shows the aliases in use.'],
  [
    /^UnknownOperationException/,
    'The daemon may be of an older release: stop it, and start it again.',
  ],
  [/^DisabledException/, 'Enable it with `keyspan key enable KEY`.'],
  [/^KMSInvalidState.*cannot communicate/, '`keyspan status` and `keyspan audit tail` show why.'],
  [/^KMSInvalidState.*pending deletion/, '`keyspan key delete KEY --cancel` keeps the key.'],
  [/^(?:KMSInvalidState|InvalidKeyUsage)/, '`keyspan key show KEY` shows its state and usage.'],
  [/^(?:InvalidCiphertext|IncorrectKey)/, '`keyspan audit tail` shows what is wrong with it.'],
  [
    /^(?:TagException: Invalid tag|UnsupportedOperationException: $)/,
    '`keyspan audit tail --errors` shows why.',
  ],
  [/^InvalidArnException: Key Aliases/, "Use the key's id, which `keyspan key list` shows."],
  [
    /^KMSInvalidSignature/,
    'Check that the file, the key and --algorithm are the ones that signed.',
  ],
  [/^KeyspanUsage: (?:unknown|there is no) HSM/, '`keyspan hsm list` shows the HSMs.'],
  [/^KeyspanUsage: there is no cluster/, '`keyspan cluster list` shows the clusters.'],
  [/^HsmMtlsRequired/, 'Use the cloudhsm-cli of `keyspan cloudhsm-client`, with a certificate.'],
  [/The seed has keys, but/, 'Remove the keys from the seed, or start without --no-cluster.'],
  [/no cluster of its own/, 'Name a cluster with --cluster; `keyspan cluster list` shows them.'],
  [/^(?:CloudHsmInvalidRequest|KeyspanRefused: cluster-)/, '`keyspan status` shows its next step.'],
  [
    /KEYSPAN_TIMEOUT_FACTOR\.$/,
    `Check \`keyspan status\`. ${referToTroubleshooting('A slow start')}`,
  ],
  [/^(?:KeyspanConnection|KeyspanDeadline|Dependency|KeyUnavail)/, 'Check `keyspan status`.'],
  [/^(?:InternalFailure|KMSInternal)/, 'Check `keyspan logs`; KEYSPAN_DEBUG=1 adds a stack trace.'],
];

const USAGE = new Set(['KeyspanUsage', 'ValidationException']);

/** Only these are capitalized, because a message may also begin with a file name or an id. */
const OPENING = /^(?:an?|could|give|missing|no|option|required|the|there|this|too|unknown) /;

function toSentence(message: string): string {
  // this one is in the hint
  const text = message.replace(/; start it with: keyspan up --detach$/, '').trimEnd();
  const opened = OPENING.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  return /[.?!]$/.test(opened) ? opened : `${opened}.`;
}

/** A client on another machine cannot run the operator's commands that a hint names. */
export const referToDaemonMachine = (hint: string): string =>
  hint.includes('`keyspan ') && !hint.includes('--help')
    ? `On the daemon's machine: ${hint}`
    : hint;

/** Without the `--home` of the command that failed, advice would reach another installation. */
function addHome(text: string, home: string | undefined): string {
  if (home === undefined) return text;
  const word = /^[\w@%+=:,./-]+$/.test(home) ? home : `'${home.replaceAll("'", `'\\''`)}'`;
  return text.replaceAll(/`keyspan (?!run |check |drill )([^`]+)`/g, (whole, words: string) =>
    /--(?:home|help)\b/.test(words) ? whole : `\`keyspan --home ${word} ${words}\``,
  );
}

/**
 * @param command the words of the command that failed, such as `keyspan hsm kill`
 * @param home its `--home`
 */
export function formatError(
  error: unknown,
  { code, message }: { readonly code: string; readonly message: string },
  command: string,
  home?: string,
): string {
  const sentence = toSentence(message || (isErrorCode(code) ? ERRORS[code] : code));
  const hint = findHint(error, { code, message }, command, home);
  const name = code.startsWith('Keyspan') ? '' : ` (${code})`;
  return `Error: ${printable(addHome(sentence + name, home))}\nHint: ${printable(hint)}`;
}

/** What to do about an error. It takes the same arguments as `formatError`. */
export function findHint(
  error: unknown,
  { code, message }: { readonly code: string; readonly message: string },
  command: string,
  home?: string,
): string {
  const hint =
    (error instanceof Object ? attached.get(error) : undefined) ??
    HINTS.find(([pattern]) => pattern.test(`${code}: ${message}`))?.[1] ??
    findGeneralHint(code, command);
  return addHome(hint, home);
}

function findGeneralHint(code: string, command: string): string {
  if (USAGE.has(code)) return `\`${command} --help\` shows how to use it.`;
  if (!isErrorCode(code)) return 'KEYSPAN_DEBUG=1 adds a stack trace.';
  return `${packageFile('docs/reference/errors.md')} explains ${code}.`;
}
