import { LIMITS } from '../../../core/limits.js';
import { invalidRequest } from '../errors.js';
import { readRules } from './rule-lists.js';
import { malformedXml, type XmlElement } from './xml-reader.js';

const METHODS = ['GET', 'PUT', 'HEAD', 'POST', 'DELETE'];
const REQUIRED = ['AllowedMethod', 'AllowedOrigin'];

/**
 * Validates a CORSConfiguration as AWS does.
 * @throws MalformedXML, InvalidArgument, InvalidRequest
 */
export function checkCorsRules(root: XmlElement): void {
  for (const rule of readRules(root, 'CORSRule', LIMITS.s3_cors_rules_max)) {
    rule.only(...REQUIRED, 'ID', 'AllowedHeader', 'ExposeHeader', 'MaxAgeSeconds');
    const missing = REQUIRED.find((name) => rule.all(name).length === 0);
    if (missing) throw malformedXml(`CORSRule must contain ${missing}`);
    void rule.find('MaxAgeSeconds')?.integer;
    for (const element of rule.children) checkValue(element);
  }
}

function checkValue({ name, text }: XmlElement): void {
  const shown = text.slice(0, 200);
  if (name === 'AllowedMethod' && !METHODS.includes(text)) {
    throw invalidRequest(
      `Found unsupported HTTP method in CORS config. Unsupported method is ${shown}`,
    );
  }
  if (name.startsWith('Allowed') && text.indexOf('*') !== text.lastIndexOf('*')) {
    throw invalidRequest(`${name} "${shown}" can not have more than one wildcard.`);
  }
  if (name === 'ExposeHeader' && text.includes('*')) {
    throw invalidRequest(
      `${name} "${shown}" contains wildcard. We currently do not support wildcard for ${name}.`,
    );
  }
}
