"""The scorer and the importer of the golden cases."""
