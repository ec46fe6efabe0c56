/** The options of a test that has many steps, and so needs more time on a busy machine. */
export const MANY_STEPS = { timeout: 600_000 };

/** Runs one part of a test whose parts build on each other. A failure names the part. */
export async function step(title: string, work: () => unknown): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (error instanceof Error) error.message = `${title}: ${error.message}`;
    throw error;
  }
}
