import { expect, test } from 'vitest';
import {
  findOwnEndpoints,
  routeServices,
  toJavaProperties,
  type RoutingOptions,
} from '../../../src/installation/routing/service-endpoints.js';

const KEYSPAN = 'http://127.0.0.1:4599';
const OTHER = 'http://127.0.0.1:4566';
const PER_SERVICE = { perService: true };
type Environment = Record<string, string>;

const without = (environment: Environment, names: readonly string[]): Environment =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => !names.includes(name)));

/** The environment after `eval "$(keyspan env)"`. */
function evaluate(before: Environment, options: RoutingOptions, url = KEYSPAN): Environment {
  const { variables, unset } = routeServices({ AWS_ENDPOINT_URL: url }, options, before);
  return { ...without(before, unset), ...variables };
}

/** Where an SDK sends each of some services; `aws` stands for the real one. */
const destinations = (
  environment: Environment,
  services = ['KMS', 'STS', 'S3', 'DYNAMODB'],
): string =>
  services
    .map((name) => environment[`AWS_ENDPOINT_URL_${name}`] ?? environment['AWS_ENDPOINT_URL'])
    .map((url) => (url === KEYSPAN ? 'keyspan' : url === OTHER ? 'other' : (url ?? 'aws')))
    .join(' ');

const STOPPED = evaluate({}, PER_SERVICE, 'http://127.0.0.1:1');

test.each<[Environment, RoutingOptions, string]>([
  [{}, PER_SERVICE, 'keyspan keyspan keyspan aws'],
  [{ AWS_ENDPOINT_URL: OTHER }, {}, 'keyspan keyspan keyspan keyspan'],
  [{ AWS_ENDPOINT_URL: OTHER }, PER_SERVICE, 'keyspan keyspan keyspan other'],
  [
    { AWS_ENDPOINT_URL: OTHER },
    { ...PER_SERVICE, except: ['s3', 'sts'] },
    'keyspan other other other',
  ],
  [
    { AWS_ENDPOINT_URL: OTHER, AWS_ENDPOINT_URL_CLOUDHSM_V2: OTHER, AWS_ENDPOINT_URL_S3: OTHER },
    PER_SERVICE,
    'keyspan keyspan other other',
  ],
  [{ AWS_ENDPOINT_URL_KMS: OTHER }, PER_SERVICE, 'keyspan keyspan keyspan aws'],
  [{ AWS_ENDPOINT_URL_S3: OTHER }, PER_SERVICE, 'keyspan keyspan other aws'],
  [{ AWS_ENDPOINT_URL_S3: OTHER }, {}, 'keyspan keyspan other keyspan'],
  [{ AWS_ENDPOINT_URL: 'https://127.0.0.1:4599' }, PER_SERVICE, 'keyspan keyspan keyspan aws'],
  [STOPPED, {}, 'keyspan keyspan keyspan keyspan'],
  [STOPPED, PER_SERVICE, 'keyspan keyspan keyspan aws'],
  [STOPPED, { ...PER_SERVICE, except: ['s3'] }, 'keyspan keyspan aws aws'],
])('%j with %j sends KMS, STS, S3 and DynamoDB to: %s', (before, options, expected) => {
  expect(destinations(evaluate(before, options))).toBe(expected);
});

const WITH_LOGS = { ...PER_SERVICE, with: ['logs'] };
test.each<[Environment, RoutingOptions, string]>([
  [{ AWS_ENDPOINT_URL: OTHER }, {}, 'keyspan keyspan'],
  [{ AWS_ENDPOINT_URL: OTHER }, PER_SERVICE, 'other other'],
  [{ AWS_ENDPOINT_URL: OTHER }, WITH_LOGS, 'keyspan other'],
  [{ AWS_ENDPOINT_URL_CLOUDWATCH_LOGS: OTHER }, {}, 'other keyspan'],
  [{ AWS_ENDPOINT_URL_CLOUDWATCH_LOGS: OTHER }, WITH_LOGS, 'keyspan aws'],
  [evaluate({ AWS_ENDPOINT_URL: OTHER }, WITH_LOGS), PER_SERVICE, 'other other'],
])('%j with %j sends CloudWatch Logs and CloudTrail to: %s', (before, options, expected) => {
  expect(destinations(evaluate(before, options), ['CLOUDWATCH_LOGS', 'CLOUDTRAIL'])).toBe(expected);
});

test("unsetting leaves the other emulator's variables", () => {
  const before = { AWS_ENDPOINT_URL: OTHER, AWS_ENDPOINT_URL_S3: OTHER };
  const after = evaluate(before, PER_SERVICE);
  expect(without(after, findOwnEndpoints(after))).toEqual(before);
});

test("the services that stay with AWS keep the user's choice of FIPS endpoints", () => {
  const given = { AWS_ENDPOINT_URL: KEYSPAN, AWS_USE_FIPS_ENDPOINT: 'false' };
  expect(routeServices(given, {}, {}).variables).toEqual(given);
  expect(routeServices(given, PER_SERVICE, {}).variables).not.toHaveProperty(
    'AWS_USE_FIPS_ENDPOINT',
  );
});

test("Java's properties override the variables that a JVM cannot unset", () => {
  const given = { AWS_ENDPOINT_URL: KEYSPAN, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false' };
  const before = { AWS_ENDPOINT_URL_KMS: OTHER, AWS_ENDPOINT_URL_S3: OTHER };
  expect(toJavaProperties(routeServices(given, {}, before), before)).toEqual({
    'aws.endpointUrl': KEYSPAN,
    'aws.endpointUrlKms': KEYSPAN,
    'aws.ignoreConfiguredEndpointUrls': 'false',
  });
});
