import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { readInputFile } from '../core/text/input-file.js';
import { decodeJson } from '../core/text/input-json.js';
import { printable } from '../core/text/printable-text.js';
import { validate, type Schema } from '../protocol/schema.js';
import { writeOutputFile } from '../terminal/file-target.js';

export const writeReport = (path: string, report: object): void =>
  writeOutputFile(path, `${JSON.stringify(report, null, 2)}\n`);

/** @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read */
export function readReport<T>(path: string, schema: Schema<T>, of: 'check' | 'drill'): T {
  const json = readInputFile(path, LIMITS.p11_check_baseline_max_bytes, decodeJson);
  const toError = (reason: string): Error =>
    new KeyspanError('KeyspanUsage', `${printable(path)} is not a report of a ${of}: ${reason}`);
  return validate(schema, json, toError);
}
