import { packageFile } from './package-file.js';

type Heading =
  | 'No call arrives'
  | 'AccessDenied'
  | 'A client calls the real AWS'
  | 'Requests go to a proxy'
  | 'A client refuses the certificate'
  | 'A slow start';

/** The end of a message that the manual's page on troubleshooting explains. */
export const referToTroubleshooting = (heading: Heading): string =>
  `See "${heading}" in ${packageFile('docs/troubleshooting.md')}`;
