package keyspan.junit;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** The options of {@code keyspan fault add}. By default it fires once, before the next match. */
public final class Fault {
  final Map<String, Object> params = new HashMap<>();

  /** How many calls an injected fault has seen, and how often it has fired. */
  public record Status(String operation, long seen, long fired) {}

  private Fault() {}

  /** A fault in an application's PKCS #11 function, such as {@code C_Sign}. */
  public static Fault call(String function) {
    return new Fault().with("call", function);
  }

  /** A fault in an application's AWS request, such as {@code kms:Decrypt}. */
  public static Fault action(String action) {
    return new Fault().with("action", action);
  }

  /** A fault inside an HSM. */
  public static Fault hsm(String name) {
    return new Fault().with("hsm", name);
  }

  public Fault operation(String operation) {
    return with("operation", operation);
  }

  /** Fires after the operation has run, but before its reply. */
  public Fault after() {
    return with("when", "after");
  }

  public Fault nth(int nth) {
    return with("nth", nth);
  }

  public Fault times(int times) {
    return with("times", times);
  }

  public Fault error(String code) {
    return with("error", code);
  }

  public Fault delay(Duration delay) {
    return with("delay", delay.toMillis());
  }

  public Fault drop() {
    return with("drop", true);
  }

  public Fault crash() {
    return with("crash", true);
  }

  /** Lets the test pass even if the fault never fires. */
  public Fault optional() {
    return with("optional", true);
  }

  private Fault with(String name, Object value) {
    Fault changed = new Fault();
    changed.params.putAll(params);
    changed.params.put(name, value);
    return changed;
  }
}
