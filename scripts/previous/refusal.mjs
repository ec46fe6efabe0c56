/** A reason why the run cannot start, which is shown without a stack trace. */
export class Refusal extends Error {}
