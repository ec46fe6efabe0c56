import { formatXml, REST_XML, type XmlValue } from '../../../core/text/xml.js';

export { UNWRAPPED, type XmlFields, type XmlValue } from '../../../core/text/xml.js';

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

/** Formats a response of S3. */
export const formatResult = (root: string, content: XmlValue, namespace = NAMESPACE): string =>
  formatXml({ [`${root} xmlns="${namespace}"`]: content }, REST_XML);
