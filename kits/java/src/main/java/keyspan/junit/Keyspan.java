package keyspan.junit;

import java.net.URI;
import java.nio.file.Path;
import java.security.Provider;
import java.security.Security;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A running installation, as a whole or as one test sees it. Its methods throw {@link
 * KeyspanException} if Keyspan refuses them.
 */
public final class Keyspan implements AutoCloseable {
  private static final String JCE_PROVIDER =
      "/com/amazonaws/cloudhsm/jce/provider/CloudHsmProvider.class";

  private final Engine engine;
  private final Long test;
  private volatile boolean mayHavePassed = true;
  private volatile String failure;

  enum Phase {
    SET_UP,
    TEST,
    TEAR_DOWN
  }

  /** The settings for a client of the AWS SDK. */
  public record Aws(URI endpoint, String region, String accessKeyId, String secretAccessKey) {}

  /** An AWS account. {@code env} has the variables for programs that use it. */
  public record Account(String id, Aws aws, Map<String, String> env) {
    /** Makes the SDK's default credentials those of this account, until the test ends. */
    public void setSystemProperties() {
      System.setProperty("aws.accessKeyId", aws.accessKeyId());
      System.setProperty("aws.secretAccessKey", aws.secretAccessKey());
      System.clearProperty("aws.sessionToken");
      sessionProperties().forEach(System::setProperty);
    }

    /** A role has temporary credentials, as on AWS. */
    private Map<String, String> sessionProperties() {
      if (!env.containsKey("AWS_SESSION_TOKEN")) {
        return Map.of();
      }
      return Map.of(
          "aws.accessKeyId", env.get("AWS_ACCESS_KEY_ID"),
          "aws.secretAccessKey", env.get("AWS_SECRET_ACCESS_KEY"),
          "aws.sessionToken", env.get("AWS_SESSION_TOKEN"));
    }
  }

  /** What a PKCS #11 application needs. The module's path alone leads to the installation. */
  public record Token(Path module, String label, String pin, long slot) {
    /** Returns a SunPKCS11 provider for this token. Load its key store with the PIN to log in. */
    public Provider sunPkcs11() {
      String config = "--name=Keyspan\nlibrary=\"" + module + "\"\nslot=" + slot;
      return Security.getProvider("SunPKCS11").configure(config);
    }
  }

  /**
   * An AWS or WebSocket request that a test has sent.
   *
   * @param action such as {@code kms:Decrypt}
   * @param key the key's ARN, or what the request has named if there is no such key
   * @param encryptionContext empty if the request has none
   * @param caller the ARN of the sender, unless its credentials were refused
   * @param error such as {@code AccessDeniedException}
   */
  public record Request(
      String action,
      Optional<String> key,
      Map<String, String> encryptionContext,
      Optional<String> caller,
      Optional<String> error) {}

  private Keyspan(Engine engine, Long test) {
    this.engine = engine;
    this.test = test;
  }

  /** Starts an installation with the options of {@code keyspan run}, or joins a surrounding one. */
  public static Keyspan start(String... options) {
    return new Keyspan(new Engine(List.of(options)), null);
  }

  /** Returns the installation for one test. Closing that undoes its kills and faults. */
  public Keyspan beginTest(String name) {
    return beginTest(name, false);
  }

  Keyspan beginTest(String name, boolean isConcurrent) {
    return begin(Map.of("name", name, "threads", isConcurrent));
  }

  /** Like {@link #beginTest}, for what runs outside any test, such as {@code @BeforeAll}. */
  Keyspan beginSetUp(String name) {
    return begin(Map.of("name", name, "setUp", true));
  }

  /** Like {@link #beginTest}, but other workers do not wait for it until it disturbs them. */
  Keyspan beginGroup(String name) {
    return begin(Map.of("name", name, "group", true, "setUp", true));
  }

  /** Tells a drill whether this JVM is now running a method such as {@code @BeforeEach}. */
  void mark(Phase phase) {
    if (engine.started.has("drill")) {
      engine.call(
          "phase", Map.of("setUp", phase != Phase.TEST, "tearDown", phase == Phase.TEAR_DOWN));
    }
  }

  private Keyspan begin(Map<String, Object> params) {
    return new Keyspan(engine, engine.call("begin", params).getLong("test"));
  }

  /** Returns the settings for the installation's own account, which has a seed's keys. */
  public Aws aws() {
    return root().aws();
  }

  public String accountId() {
    return root().id();
  }

  /** Returns the variables for programs that use the installation. */
  public Map<String, String> env() {
    return root().env();
  }

  /** Returns the directory for {@code keyspan --home}. */
  public Path home() {
    return Path.of(engine.started.getString("home"));
  }

  /** Returns the installation's first token. */
  public Token pkcs11() {
    return toToken(engine.started.getObject("pkcs11"));
  }

  /** Returns the system properties that point AWS's SDK and JCE provider at the installation. */
  public Map<String, String> systemProperties() {
    boolean hasProvider = Keyspan.class.getResource(JCE_PROVIDER) != null;
    JsonObject given = call("java", Map.of("jce", hasProvider)).getObject("properties");
    Map<String, String> properties = new HashMap<>(given.toStringMap());
    properties.putAll(root().sessionProperties());
    String ca = root().env().get("AWS_CA_BUNDLE");
    if (ca != null) {
      properties.putAll(TrustStore.extendWith(Path.of(ca)));
    }
    return properties;
  }

  /** Creates an empty account. No other account can see its keys. */
  public Account newAccount() {
    return toAccount(call("account", Map.of()));
  }

  /** Returns settings that have exactly the permissions of {@code role/NAME}, a user or an ARN. */
  public Account as(String who) {
    return as(who, root());
  }

  /** Like {@link #as(String)}, for a role or user of another account. */
  public Account as(String who, Account account) {
    return toAccount(call("as", Map.of("who", who, "account", account.id())));
  }

  /** Creates an empty token, or in CloudHSM's profiles a crypto user who has no keys. */
  public Token newToken() {
    // SunPKCS11 never unloads a module, and skips the login if another user has logged in
    return toToken(call("token", Map.of("ownModule", true)));
  }

  /** Applies a seed file. */
  public void seed(Path file) {
    call("seed", Map.of("seed", file.toAbsolutePath()));
  }

  /** Applies a seed, given as maps and lists. */
  public void seed(Map<String, ?> content) {
    call("seed", Map.of("seed", content));
  }

  /** Saves keys, policies, users, tokens and the clock for {@link #restore}. */
  public String snapshot() {
    return call("snapshot", Map.of()).getString("snapshot");
  }

  public void restore(String snapshot) {
    call("restore", Map.of("snapshot", snapshot));
  }

  /** When the test ends, undoes all that it does from now on. */
  public void restoreAfterTest() {
    call("restoreAfterTest", Map.of());
  }

  /** Selects an HSM by its zone, such as {@code a}, or by its id. */
  public Hsm hsm(String name) {
    return new Hsm(name);
  }

  public Clock clock() {
    return new Clock();
  }

  /**
   * Injects a fault until the test ends. The test fails if the fault never fires, unless it is
   * {@link Fault#optional} or has been cleared.
   */
  public void fault(Fault fault) {
    call("fault", fault.params);
  }

  public List<Fault.Status> faults() {
    return call("faults", Map.of()).getObjects("faults").stream().map(Keyspan::toStatus).toList();
  }

  public void clearFaults() {
    call("clearFaults", Map.of());
  }

  /** Says what Keyspan has refused during the test, and why. It is empty if nothing was. */
  public String refusals() {
    return call("refusals", Map.of()).getString("text");
  }

  /**
   * Lists the test's AWS and WebSocket requests, oldest first. With several forks or concurrent
   * tests, the test needs a {@link #newAccount}, and only its accounts' requests count.
   */
  public List<Request> requests() {
    List<JsonObject> requests = call("requests", Map.of()).getObjects("requests");
    return requests.stream().map(Keyspan::toRequest).toList();
  }

  /**
   * Ends the test, and throws if one of its faults never fired. Without a test, it leaves the
   * installation, which stops if nothing else uses it.
   */
  @Override
  public void close() {
    if (test == null) {
      engine.close();
      return;
    }
    try {
      call("end", failure == null ? Map.of("passed", mayHavePassed) : Map.of("failure", failure));
    } catch (KeyspanException error) {
      BuildTool.explain(error.getMessage());
      throw error;
    }
  }

  /** Notes that the test has failed or was skipped, so its faults need not have fired. */
  void excuseFaults() {
    mayHavePassed = false;
  }

  /** Keeps a failed test's errors for a drill, because the build tool may repeat the test. */
  void noteFailure(String text) {
    failure = text;
  }

  /** One HSM of the cluster. It is back in service when the test has ended. */
  public final class Hsm {
    private final String name;

    private Hsm(String name) {
      this.name = name;
    }

    /** Returns ACTIVE, KILLED, PAUSED or another state of {@code keyspan hsm list}. */
    public String state() {
      return call("hsm", Map.of("name", name)).getString("state");
    }

    /** Kills its process. It stays down until {@link #start}. */
    public void kill() {
      call("hsm", Map.of("name", name, "action", "kill"));
    }

    /** Stops it cleanly. */
    public void stop() {
      call("hsm", Map.of("name", name, "action", "stop"));
    }

    /** Suspends it, like a machine that hangs. */
    public void pause() {
      call("hsm", Map.of("name", name, "action", "pause"));
    }

    /** Kills its process, which then restarts by itself. */
    public void crash() {
      call("hsm", Map.of("name", name, "action", "crash"));
    }

    /** Starts or resumes it, and returns when it is in service. */
    public void start() {
      call("hsm", Map.of("name", name, "action", "start"));
    }
  }

  /** The simulated clock, which governs deletion, rotation and dates in policies. */
  public final class Clock {
    private Clock() {}

    public Instant now() {
      return time("now", Map.of());
    }

    /** Moves it, and returns when all that has become due is processed. */
    public Instant advance(Duration by) {
      return time("advance", Map.of("by", by.toMillis()));
    }

    public Instant set(Instant to) {
      return time("setClock", Map.of("time", to.toEpochMilli()));
    }

    public Instant reset() {
      return time("resetClock", Map.of());
    }

    private Instant time(String method, Map<String, ?> params) {
      return Instant.ofEpochMilli(call(method, params).getLong("time"));
    }
  }

  private JsonObject call(String method, Map<String, ?> given) {
    Map<String, Object> params = new HashMap<>(given);
    if (test != null) {
      params.put("test", test);
    }
    return engine.call(method, params);
  }

  private Account root() {
    return toAccount(engine.started.getObject("account"));
  }

  private static Account toAccount(JsonObject account) {
    Map<String, String> env = account.getObject("env").toStringMap();
    return new Account(account.getString("id"), toAws(account.getObject("aws")), env);
  }

  private static Aws toAws(JsonObject aws) {
    return new Aws(
        URI.create(aws.getString("endpoint")),
        aws.getString("region"),
        aws.getString("accessKeyId"),
        aws.getString("secretAccessKey"));
  }

  private static Token toToken(JsonObject token) {
    return new Token(
        Path.of(token.getString("module")),
        token.getString("label"),
        token.getString("pin"),
        token.getLong("slot"));
  }

  private static Request toRequest(JsonObject request) {
    return new Request(
        request.getString("action"),
        request.findString("key"),
        request.getObject("encryptionContext").toStringMap(),
        request.findString("caller"),
        request.findString("error"));
  }

  private static Fault.Status toStatus(JsonObject fault) {
    return new Fault.Status(
        fault.getString("operation"), fault.getLong("seen"), fault.getLong("fired"));
  }
}
