// This file keeps the fixtures out of the zip that importers of the main module download.
module fixtures

go 1.27.5
