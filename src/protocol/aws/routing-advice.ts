/** For a request to a service that Keyspan lacks. Its client may have no endpoint to change. */
export const ROUTING_ADVICE =
  'To leave a service to a mock or another emulator, give keyspan run or check the option ' +
  '--per-service or --keep-aws. Without a mock or an endpoint, its requests then go to AWS.';
