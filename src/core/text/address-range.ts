import { isIP } from 'node:net';

export const LOOPBACK: readonly string[] = ['127.0.0.0/8', '::1'];

/** Whether a string is an IP address, or a CIDR block such as 10.0.0.0/8. */
export function isAddressRange(text: string): boolean {
  const [address = '', prefix, ...more] = text.split('/');
  const family = isIP(address);
  if (family === 0 || more.length > 0) return false;
  if (prefix === undefined) return true;
  return /^\d{1,3}$/.test(prefix) && Number(prefix) <= (family === 4 ? 32 : 128);
}
