"""Looks at the user's code, arrays and packages without changing them."""
