// What `run`, `env` and the kits change in the environment of AWS's clients.
import { KeyspanError } from '../../core/errors.js';
import { CLIENT_DIR } from '../../core/home-paths.js';
import { readVariable, type Environment } from '../../core/processes/environment.js';
import { trustBothCas } from './ca-bundles.js';
import { routeServices, type RoutingOptions } from './service-endpoints.js';

type Variables = Readonly<Record<string, string>>;

export const PROFILE_VARIABLES = ['AWS_PROFILE', 'AWS_DEFAULT_PROFILE'];

/** Variables that would change a client's caller, or break its access key. */
export const CALLER_VARIABLES = [
  ...PROFILE_VARIABLES,
  'AWS_SESSION_TOKEN',
  'AWS_SECURITY_TOKEN',
  'AWS_CREDENTIAL_EXPIRATION',
  CLIENT_DIR,
];

/** The variables of an installation that `--per-service --keep-aws` leaves out. */
export const KEPT_VARIABLES = [
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
];

/** Tells a kit inside the command, and `env --unset`, that those variables are the user's. */
export const KEEPS_AWS = 'KEYSPAN_KEEPS_AWS';

export const hasKeptAws = (environment: Environment): boolean =>
  readVariable(KEEPS_AWS, environment) !== undefined;

/**
 * Decides which variables to set, and which to unset.
 * @param given an installation's variables, with its URL as AWS_ENDPOINT_URL
 * @throws the errors of `trustBothCas`
 */
export function routeClients(
  given: Variables,
  options: RoutingOptions,
  environment: Environment,
): { readonly variables: Variables; readonly unset: readonly string[] } {
  const { perService, keepAws } = options;
  const routed = routeServices(given, options, environment);
  const variables = { ...routed.variables, ...(perService && trustBothCas(given, environment)) };
  if (!perService || !keepAws) {
    const marker = hasKeptAws(environment) ? [KEEPS_AWS] : [];
    return { variables, unset: [...CALLER_VARIABLES, ...routed.unset, ...marker] };
  }
  const others = Object.entries(variables).filter(([name]) => !KEPT_VARIABLES.includes(name));
  return {
    variables: { ...Object.fromEntries(others), [KEEPS_AWS]: 'yes' },
    unset: [CLIENT_DIR, ...routed.unset],
  };
}

/**
 * Only a command that Keyspan runs can do without any of AWS's variables.
 * @throws KeyspanError KeyspanUsage
 */
export function requirePerService({ keepAws, perService }: RoutingOptions): void {
  if (!keepAws || perService) return;
  const message = 'Here, --keep-aws needs --per-service, or no client would reach Keyspan.';
  throw new KeyspanError('KeyspanUsage', message);
}
