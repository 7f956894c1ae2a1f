from __future__ import annotations

import ast
import graphlib
import unittest
from pathlib import Path

import stead


def siblings_imported_by(path: Path) -> set[str]:
    """Also counts imports in functions, and those for type checkers."""
    imports = [node for node in ast.walk(ast.parse(path.read_bytes())) if isinstance(node, ast.ImportFrom) and node.level == 1]
    return {node.module or alias.name for node in imports for alias in node.names}


class TestImports(unittest.TestCase):
    def test_no_cycle(self) -> None:
        for package in Path(stead.__file__).parent.rglob("__init__.py"):
            graphlib.TopologicalSorter({path.stem: siblings_imported_by(path) for path in package.parent.glob("*.py")}).prepare()
