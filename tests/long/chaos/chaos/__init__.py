"""A seeded schedule of faults and changes under counted traffic."""
