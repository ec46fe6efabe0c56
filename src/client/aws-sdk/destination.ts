import { KeyspanError } from '../../core/errors.js';
import { findRegion } from '../connection/signed-identity.js';

/** @throws KeyspanError KeyspanUsage if the region is unknown, or could change in a failover */
export function requireOneRegion(endpoints: readonly string[]): string {
  const [region, ...others] = new Set(endpoints.map((endpoint) => findRegion(new URL(endpoint))));
  if (region !== undefined && others.length === 0) return region;
  const message = 'awsConfig needs endpoints that all name the same region, as in /v1/us-east-1.';
  throw new KeyspanError('KeyspanUsage', message);
}

/** Lists an ENI's URL, and the URLs of the AWS endpoint on its machine. */
export function listServerUrls(eni: string, awsPorts: readonly number[]): string[] {
  const { hostname } = new URL(eni);
  return [eni, ...awsPorts.map((port) => `http://${hostname}:${port}`)];
}
