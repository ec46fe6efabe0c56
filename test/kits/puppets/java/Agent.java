/** Runs a job, as a CI agent that is written in Java does. */
class Agent {
  public static void main(String[] job) throws Exception {
    new ProcessBuilder(job).inheritIO().start().waitFor();
  }
}
