package keyspan.junit;

import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import keyspan.junit.Keyspan.Phase;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;
import org.junit.jupiter.api.extension.TestWatcher;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.platform.commons.support.AnnotationSupport;

/** The JUnit extension behind {@link KeyspanTest}. */
public final class KeyspanExtension
    implements TestInstancePreConstructCallback,
        BeforeAllCallback,
        BeforeEachCallback,
        AfterEachCallback,
        TestWatcher,
        InvocationInterceptor,
        ParameterResolver {
  private static final Namespace NAMESPACE = Namespace.create(KeyspanExtension.class);
  private static final String PARALLEL = "junit.jupiter.execution.parallel.enabled";

  /** What {@code @BeforeAll} gets. JUnit closes it when the class ends. */
  private record Group(Keyspan keyspan) implements AutoCloseable {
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
  public void preConstructTestInstance(TestInstanceFactoryContext any, ExtensionContext context) {
    useInstallation(context);
  }

  @Override
  public void beforeAll(ExtensionContext context) {
    useInstallation(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    Keyspan test = useInstallation(context).beginTest(name(context), isConcurrent(context));
    context.getStore(NAMESPACE).put(Keyspan.class, test);
  }

  @Override
  public void afterEach(ExtensionContext context) {
    try (Keyspan test = context.getStore(NAMESPACE).remove(Keyspan.class, Keyspan.class)) {
      if (test != null) {
        // the test may have selected another account
        useInstallation(context);
        context.getExecutionException().ifPresent(failure -> noteFailure(failure, test, context));
      }
    }
  }

  @Override
  public void testDisabled(ExtensionContext context, Optional<String> reason) {
    excuseGroups(context);
  }

  @Override
  public <T> T interceptTestClassConstructor(
      Invocation<T> call, ReflectiveInvocationContext<Constructor<T>> any, ExtensionContext context)
      throws Throwable {
    return runAsTest(call, context);
  }

  @Override
  public void interceptBeforeAllMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> any, ExtensionContext context)
      throws Throwable {
    runAsTest(call, context);
  }

  @Override
  public void interceptBeforeEachMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> any, ExtensionContext context)
      throws Throwable {
    runAsHook(Phase.SET_UP, call, context);
  }

  @Override
  public void interceptAfterEachMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> any, ExtensionContext context)
      throws Throwable {
    runAsHook(Phase.TEAR_DOWN, call, context);
  }

  @Override
  public void interceptAfterAllMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> any, ExtensionContext context)
      throws Throwable {
    runAsTest(() -> runInPhase(Phase.TEAR_DOWN, call, useInstallation(context)), context);
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    return parameter.getParameter().getType() == Keyspan.class;
  }

  @Override
  public Keyspan resolveParameter(ParameterContext parameter, ExtensionContext context) {
    if (parameter.getDeclaringExecutable() instanceof Constructor) {
      throw new ParameterResolutionException(
          "Take Keyspan as a parameter of a test or of @BeforeEach, not of a constructor:"
              + " its kills and faults would not end with the test.");
    }
    ExtensionContext.Store store = context.getStore(NAMESPACE);
    if (store.get(Keyspan.class) instanceof Keyspan test) {
      return test;
    }
    Keyspan installation = useInstallation(context);
    return store
        .computeIfAbsent(
            context.getUniqueId(),
            _ -> new Group(installation.beginGroup(name(context))),
            Group.class)
        .keyspan();
  }

  /** Keeps other JVMs from disturbing a class's setup, or from undoing it with a restore. */
  private static <T> T runAsTest(Invocation<T> call, ExtensionContext context) throws Throwable {
    try (Keyspan test = useInstallation(context).beginSetUp(name(context))) {
      try {
        return call.proceed();
      } catch (Throwable failure) {
        noteFailure(failure, test, context);
        throw failure;
      }
    }
  }

  /** Keeps a drill's failures from the changes that a test's set-up or tear-down makes. */
  private static void runAsHook(Phase phase, Invocation<Void> call, ExtensionContext context)
      throws Throwable {
    runInPhase(phase, call, context.getStore(NAMESPACE).get(Keyspan.class, Keyspan.class));
  }

  private static Void runInPhase(Phase phase, Invocation<Void> call, Keyspan keyspan)
      throws Throwable {
    keyspan.mark(phase);
    try {
      return call.proceed();
    } finally {
      keyspan.mark(Phase.TEST);
    }
  }

  /** The failure may also be an assumption's, which skips the test. */
  private static void noteFailure(Throwable failure, Keyspan test, ExtensionContext context) {
    test.excuseFaults();
    if (!Failures.isSkip(failure)) {
      test.noteFailure(Failures.describe(failure));
    }
    excuseGroups(context);
    explain(failure, test, context);
  }

  /** A fault of {@code @BeforeAll} may have been meant for the test that has not run to its end. */
  private static void excuseGroups(ExtensionContext context) {
    listLineage(context)
        .filter(outer -> outer.getTestMethod().isEmpty())
        .map(outer -> outer.getStore(NAMESPACE).get(outer.getUniqueId(), Group.class))
        .filter(Objects::nonNull)
        .forEach(group -> group.keyspan().excuseFaults());
  }

  /** Lists a context and those around it, innermost first. */
  private static Stream<ExtensionContext> listLineage(ExtensionContext context) {
    return Stream.iterate(context, Objects::nonNull, inner -> inner.getParent().orElse(null));
  }

  private static void explain(Throwable failure, Keyspan test, ExtensionContext context) {
    if (failure instanceof KeyspanException) {
      BuildTool.explain(name(context) + ": " + failure.getMessage());
    }
    try {
      String refusals = test.refusals();
      if (!refusals.isEmpty()) {
        failure.addSuppressed(new Refusals(refusals));
        BuildTool.explain(name(context) + ": " + refusals);
      }
    } catch (KeyspanException error) {
      failure.addSuppressed(error);
    }
  }

  /** A test's mode does not show whether parallel execution is on, or its class runs alone. */
  private static boolean isConcurrent(ExtensionContext context) {
    return context.getConfigurationParameter(PARALLEL, Boolean::parseBoolean).orElse(false)
        && listLineage(context).anyMatch(one -> one.getExecutionMode() == ExecutionMode.CONCURRENT)
        && listLineage(context)
            .noneMatch(one -> AnnotationSupport.isAnnotated(one.getTestClass(), Isolated.class));
  }

  private static String name(ExtensionContext context) {
    String method = context.getTestMethod().map(one -> "#" + one.getName()).orElse("");
    return context.getRequiredTestClass().getName() + method;
  }

  private static Keyspan useInstallation(ExtensionContext context) {
    List<String> options =
        listLineage(context)
            .flatMap(
                one ->
                    AnnotationSupport.findAnnotation(one.getTestClass(), KeyspanTest.class)
                        .stream())
            .map(annotation -> List.of(annotation.value()))
            .findFirst()
            .orElse(List.of());
    CurrentInstallation current =
        context.getRoot().getStore(NAMESPACE).computeIfAbsent(CurrentInstallation.class);
    return context
        .getStore(NAMESPACE)
        .computeIfAbsent(options, current::lease, CurrentInstallation.Lease.class)
        .use();
  }
}
