package keyspan.junit;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** The JUnit 5 extension behind {@link KeyspanTest}. */
public final class KeyspanExtension
    implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, ParameterResolver {
  private static final Namespace NAMESPACE = Namespace.create(KeyspanExtension.class);

  /** JUnit closes it when the run ends. Older versions know only the first interface. */
  private record Shared(Keyspan keyspan, Map<String, String> properties)
      implements ExtensionContext.Store.CloseableResource, AutoCloseable {
    @Override
    public void close() {
      keyspan.close();
    }
  }

  /** Appears in the stack trace of a failed test. */
  private static final class Refusals extends Throwable {
    private static final long serialVersionUID = 1;

    Refusals(String text) {
      super(text, null, false, false);
    }
  }

  @Override
  public void beforeAll(ExtensionContext context) {
    findShared(context).properties().forEach(System::setProperty);
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    beforeAll(context);
    String name = context.getRequiredTestClass().getName() + "#";
    name += context.getRequiredTestMethod().getName();
    context.getStore(NAMESPACE).put(Keyspan.class, findShared(context).keyspan().beginTest(name));
  }

  @Override
  public void afterEach(ExtensionContext context) {
    try (Keyspan test = context.getStore(NAMESPACE).remove(Keyspan.class, Keyspan.class)) {
      if (test == null) {
        return;
      }
      // the test may have selected another account
      beforeAll(context);
      String refusals = context.getExecutionException().isPresent() ? test.refusals() : "";
      if (!refusals.isEmpty()) {
        context.getExecutionException().get().addSuppressed(new Refusals(refusals));
      }
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    return parameter.getParameter().getType() == Keyspan.class;
  }

  @Override
  public Keyspan resolveParameter(ParameterContext parameter, ExtensionContext context) {
    Keyspan test = context.getStore(NAMESPACE).get(Keyspan.class, Keyspan.class);
    return test != null ? test : findShared(context).keyspan();
  }

  private static Shared findShared(ExtensionContext context) {
    List<String> options =
        Stream.iterate(context, one -> one != null, one -> one.getParent().orElse(null))
            .flatMap(
                one ->
                    AnnotationSupport.findAnnotation(one.getTestClass(), KeyspanTest.class)
                        .stream())
            .map(annotation -> List.of(annotation.value()))
            .findFirst()
            .orElse(List.of());
    ExtensionContext.Store store = context.getRoot().getStore(NAMESPACE);
    return store.getOrComputeIfAbsent(options, KeyspanExtension::start, Shared.class);
  }

  private static Shared start(List<String> given) {
    List<String> options = new ArrayList<>(given);
    // the forks of one run descend from the JVM of Maven or Gradle
    Stream.iterate(ProcessHandle.current(), one -> one != null, one -> one.parent().orElse(null))
        .skip(1)
        .filter(one -> one.info().command().orElse("").endsWith("/java"))
        .findFirst()
        .ifPresent(build -> options.add("--share=" + build.pid()));
    Keyspan keyspan = Keyspan.start(options.toArray(String[]::new));
    return new Shared(keyspan, keyspan.systemProperties());
  }
}
