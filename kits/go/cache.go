//go:build unix

package keyspan

import (
	"os"
	"path/filepath"
)

// `go test` starts in the package's folder, which a test may leave later.
var packageFolder, _ = os.Getwd()

// dependOn makes `go test` run the tests again when one of the files changes, appears or
// disappears. Go's cache knows only the files that the test process itself has looked at.
func dependOn(paths ...string) {
	for _, path := range paths {
		_, _ = os.Stat(routeThroughPackage(path))
	}
}

// dependOnVariables does the same for environment variables.
func dependOnVariables(names ...string) {
	for _, name := range names {
		os.Getenv(name)
	}
}

// routeThroughPackage spells an absolute path like /repo/module/package/../../seed.yaml, because
// Go's cache ignores a path that does not begin with the module's folder.
func routeThroughPackage(path string) string {
	physical, err := filepath.EvalSymlinks(packageFolder)
	if err != nil {
		return path
	}
	relative, err := filepath.Rel(physical, path)
	if err != nil {
		return path
	}
	return packageFolder + "/" + relative
}
