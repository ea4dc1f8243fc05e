// Package doctest checks that the manual matches the repository. It contains only tests:
//
//   - Every relative link and anchor in a Markdown file resolves, and so does every page of the
//     manual that a source file cites.
//   - Every Go block in the README, docs/ and examples/ is an excerpt of a compiled Go file.
//   - docs/on-call.md quotes no message that the library lacks, and has the section that the
//     status page names.
package doctest
