import { lacksValidSignature } from './credential-advice.js';

/** Whether an error code says that the policies do not allow a request. EC2 has its own. */
export const lacksPermission = (code: string): boolean =>
  /AccessDenied|UnauthorizedOperation/.test(code);

/** Whether an error code, or a whole line that contains one, may tell of a denial. */
export const mentionsDenial = (text: string): boolean =>
  lacksPermission(text) ||
  lacksValidSignature(text) ||
  /ExpiredToken|AuthenticationFailed/.test(text);
