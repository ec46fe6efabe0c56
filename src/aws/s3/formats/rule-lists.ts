import { LIMITS } from '../../../core/limits.js';
import { invalidArgument } from '../errors.js';
import { malformedXml, type XmlElement } from './xml-reader.js';

/** Reads the rules of a lifecycle or CORS configuration. */
export function readRules(root: XmlElement, name: string, max: number): readonly XmlElement[] {
  const rules = root.only(name).children;
  if (rules.length === 0 || rules.length > max) {
    throw malformedXml(`${root.name} must contain between 1 and ${max} rules`);
  }
  const limit = LIMITS.s3_rule_id_max_chars;
  if (rules.every((rule) => (rule.find('ID')?.text.length ?? 0) <= limit)) return rules;
  throw invalidArgument('ID', `ID length should not exceed allowed limit of ${limit}`);
}
