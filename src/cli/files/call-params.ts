import { formatBase64, parseBase64 } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { expandTilde } from '../../core/home-paths.js';
import { readInputFile } from '../../core/text/input-file.js';
import { decodeJson, parseInputJson } from '../../core/text/input-json.js';
import { decodeText } from '../../core/text/input-text.js';
import { findSimilarName } from '../../core/text/similar-name.js';
import { looksLikeFileName } from '../../core/text/typed-paths.js';
import { isKmsAction, KMS_ACTIONS } from '../../protocol/aws/kms.js';
import { structure, type Fields, type Shape } from '../../protocol/aws/shapes.js';
import { checkPolicySyntax } from './policy-file.js';
import { isUtf8Argument } from '../../terminal/option-values.js';

/**
 * Reads the parameters of `keyspan call` from JSON or a `file://` URL, and inserts the files that
 * their fields name. KMS ignores unknown fields, as AWS does, so they are refused here.
 * @throws KeyspanError KeyspanUsage, MalformedPolicyDocumentException; FileError, InputError
 */
export function readParams(action: string, text: string): Record<string, unknown> {
  const params = text.startsWith('file://') ? readNamed(text, decodeJson) : parseGiven(text);
  if (typeof params !== 'object' || params === null || Array.isArray(params)) {
    throw new KeyspanError('KeyspanUsage', 'the parameters are not a JSON object');
  }
  const shape = isKmsAction(action) ? structure<Fields>(KMS_ACTIONS[action]) : undefined;
  return readValue(params, shape, action) as Record<string, unknown>;
}

function parseGiven(text: string): unknown {
  if (!isUtf8Argument(text)) throw new KeyspanError('KeyspanUsage', 'the parameters are not UTF-8');
  try {
    return parseInputJson(text);
  } catch (cause) {
    const reason = looksLikeFileName(text) ? `for a file, write file://${text}` : undefined;
    const message = `the parameters are not JSON: ${reason ?? (cause as Error).message}`;
    throw new KeyspanError('KeyspanUsage', message, { cause });
  }
}

/**
 * The recursion is bounded, because parsing has limited the nesting.
 * @param shape undefined for an unknown action or a value of the wrong type, which KMS refuses
 * @param path for messages: `CreateKey.Tags[0]`
 */
function readValue(value: unknown, shape: Shape | undefined, path: string): unknown {
  // KMS's only maps are encryption contexts. Like tag values they may well hold URLs, and they are
  // not secret: a file's content would end up in the audit log.
  if (shape?.kind === 'map' || path.endsWith('.TagValue')) return value;
  if (typeof value === 'string') return readString(value, shape, path);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    const item = shape?.kind === 'list' ? shape.of : undefined;
    return value.map((one, at) => readValue(one, item, `${path}[${at}]`));
  }
  const fields = shape?.kind === 'structure' ? shape.members : undefined;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => {
      if (fields && !Object.hasOwn(fields, name)) throw unknownField(path, name, fields);
      return [name, readValue(field, fields?.[name], `${path}.${name}`)];
    }),
  );
}

const FROM_FILE = /\.(?:Policy|TrustAnchorCertificate)$/;

/** `fileb://` reads a file as a blob, `file://` as text, which for a blob is base64. */
function readString(value: string, shape: Shape | undefined, path: string): string {
  if (value.startsWith('fileb://')) return readNamed(value, formatBase64);
  const isFile = value.startsWith('file://');
  const scheme = shape?.kind === 'blob' ? 'fileb' : FROM_FILE.test(path) && 'file';
  // base64 can look like a path
  const isValid = scheme === 'fileb' && parseBase64(value) !== undefined;
  if (scheme && !isFile && !isValid && looksLikeFileName(value)) {
    const advice = `To send its content, write ${scheme}://PATH.`;
    throw new KeyspanError('KeyspanUsage', `${path} looks like the name of a file. ${advice}`);
  }
  const text = isFile ? readNamed(value, decodeText) : value;
  if (isFile && shape?.kind === 'blob') return text.replaceAll(/\s/g, '');
  if (path.endsWith('.Policy') && text !== '') {
    checkPolicySyntax(text, isFile ? urlPath(value) : undefined);
  }
  return text;
}

function unknownField(path: string, name: string, fields: Fields): KeyspanError {
  const known = Object.keys(fields);
  const similar = findSimilarName(name, known);
  const advice = similar ? `Did you mean "${similar}"?` : `Its fields are ${known.join(', ')}.`;
  return new KeyspanError('KeyspanUsage', `${path} has no field "${name}". ${advice}`);
}

const urlPath = (url: string): string => expandTilde(url.slice(url.indexOf('//') + 2));

const readNamed = <T>(url: string, read: (bytes: Buffer) => T): T =>
  readInputFile(urlPath(url), LIMITS.params_file_max_bytes, read);
