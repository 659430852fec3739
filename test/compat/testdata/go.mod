// This file keeps the records out of the zip that importers of the main module download.
module records

go 1.26.8
