// Package junit writes the results of scenarios as a JUnit report.
package junit
