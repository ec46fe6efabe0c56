import { LIMITS } from '../../../core/limits.js';
import { invalidArgument, invalidRequest } from '../errors.js';
import { checkSchedule, readDays } from './lifecycle-schedule.js';
import { readRules } from './rule-lists.js';
import { malformedXml, type XmlElement } from './xml-reader.js';

const ABORT = 'AbortIncompleteMultipartUpload';
const CURRENT = ['Transition', 'Expiration'] as const;
const NONCURRENT = ['NoncurrentVersionTransition', 'NoncurrentVersionExpiration'] as const;
const ACTIONS = [ABORT, ...CURRENT, ...NONCURRENT];
const SIZES = ['ObjectSizeGreaterThan', 'ObjectSizeLessThan'];
const CRITERIA = ['Prefix', 'Tag', ...SIZES];

/**
 * Validates a LifecycleConfiguration as AWS does.
 * @throws MalformedXML, InvalidArgument, InvalidRequest
 */
export function checkLifecycleRules(root: XmlElement): void {
  const rules = readRules(root, 'Rule', LIMITS.s3_lifecycle_rules_max);
  for (const rule of rules) checkRule(rule);
  if (new Set(rules.map((rule) => rule.find('Filter') === undefined)).size > 1) {
    throw invalidRequest('Base level prefix cannot be used in Lifecycle V2. Use Filter instead.');
  }
  if (hasDuplicates(rules.flatMap((rule) => rule.find('ID')?.text || []))) {
    throw invalidArgument('ID', 'Rule ID must be unique. Found same ID for more than one rule');
  }
}

const hasDuplicates = (texts: readonly string[]): boolean => new Set(texts).size < texts.length;

function checkRule(rule: XmlElement): void {
  rule.only('ID', 'Status', 'Filter', 'Prefix', ...ACTIONS);
  rule.require('Status').choice('Enabled', 'Disabled');
  const [filter, prefix] = [rule.find('Filter'), rule.find('Prefix')?.text];
  if ((filter === undefined) === (prefix === undefined)) {
    throw malformedXml('Rule must contain either Filter or Prefix');
  }
  if (!rule.children.some(({ name }) => ACTIONS.includes(name))) {
    throw invalidRequest('At least one action needs to be specified in a rule');
  }
  checkSchedule(rule, ...CURRENT);
  checkSchedule(rule, ...NONCURRENT);
  const abort = rule.find(ABORT)?.only('DaysAfterInitiation');
  if (abort) readDays(abort, abort.require('DaysAfterInitiation'));
  const narrowing = filter && checkFilter(filter);
  const marker = rule.find('Expiration')?.find('ExpiredObjectDeleteMarker');
  // uploads and delete markers have neither tags nor a size
  const unfiltered = marker?.flag ? marker : abort;
  if (narrowing && unfiltered) {
    throw invalidRequest(`${unfiltered.name} cannot be specified with ${narrowing}.`);
  }
  if (!filter && rule.children.some((action) => action.find('NewerNoncurrentVersions'))) {
    throw invalidRequest('NewerNoncurrentVersions element can only be used in Lifecycle V2.');
  }
}

/** @returns what it selects by, other than a prefix */
function checkFilter(filter: XmlElement): 'Tags' | 'Object Size' | undefined {
  if (filter.only('And', ...CRITERIA).children.length > 1) {
    throw malformedXml('several criteria of a Filter must be inside And');
  }
  const criteria = filter.find('And')?.only(...CRITERIA) ?? filter;
  void criteria.find('Prefix')?.text;
  const keys = criteria.all('Tag').map((tag) => {
    void tag.only('Key', 'Value').require('Value').text;
    return tag.require('Key').text;
  });
  if (hasDuplicates(keys)) throw invalidRequest('Duplicate Tag Keys are not allowed.');
  const [above, below] = SIZES.map((name) => criteria.find(name)?.integer);
  if ((above ?? 0) < 0 || (below ?? Infinity) <= (above ?? 0)) {
    throw invalidRequest(
      "'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan', and neither " +
        'may be negative.',
    );
  }
  if (keys.length > 0) return 'Tags';
  return (above ?? below) === undefined ? undefined : 'Object Size';
}
