package keyspan.junit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Runs the tests of a class with Keyspan, which they can take as a parameter of the type {@link
 * Keyspan}. Classes with equal options share an installation, and a class with other options
 * replaces it.
 *
 * <p>Kills, faults and changes to the clock end with the test. They wait for the tests of other
 * JVMs, but not for those of this one: if tests run in parallel threads, mark such a class as
 * {@code @Isolated}.
 */
@Inherited
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(KeyspanExtension.class)
public @interface KeyspanTest {
  /** The options of {@code keyspan run}, such as {@code {"--hsms", "2"}}. */
  String[] value() default {};
}
