// Package junit writes scenario results as a JUnit report.
package junit
