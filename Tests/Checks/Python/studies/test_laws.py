"""The laws of front ends, of endings and of budgets, for the verbs that Python has."""

import json

import pytest
import relaxed_sgd as rs
from support import ALL_TIME, NO_TIME, VIRTUAL, Logistic, command

LOGISTIC = Logistic(rows=128)
RUNS = {"workers": [1, 4], "epochs": 2, "batch_size": 4, **VIRTUAL}
ONCE = {"b": "4K", "e": "4K", "n": 1, "w": 0}


def record_of_command(*words, **options):
    for name, value in options.items():
        text = ",".join(map(str, value)) if isinstance(value, list) else value
        words += ("-" * min(2, len(name)) + name.replace("_", "-"), text)
    result = command(*words, "--json", "-")
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def results(record):
    return [
        (run["identity"], [point["loss"] for point in run["points"]], run.get("notes"))
        for run in record["runs"]
    ]


@pytest.mark.parametrize("algorithm", ["asgd", "local-sgd"])
@pytest.mark.parametrize(
    ("verb", "more"), [("train", {}), ("staleness", {"repeats": 2, "budget": ALL_TIME})]
)
def test_python_and_the_command_find_the_same(verb, more, algorithm, tmp_path):
    rows, path = LOGISTIC.write_libsvm(tmp_path / "rows"), tmp_path / "r.json"
    options = {**RUNS, **more, "algorithm": algorithm}
    getattr(rs, verb)(rows, json=path, **options)
    own = json.loads(path.read_text())
    expected = record_of_command(verb, rows, **options)
    assert results(own) == results(expected) and len(own["runs"]) == 2
    assert own.get("findings") == expected.get("findings")


@pytest.mark.parametrize(
    ("subject", "options", "key"),
    [
        ("codecs", {"codec": "sign", "draws": 2}, "relativeSquaredError"),
        ("collectives", {"workers": 4, "clock": "virtual"}, "sentBytes"),
    ],
)
def test_python_and_the_command_count_the_same(subject, options, key):
    own = rs.bench(subject, **ONCE, **options).record
    expected = record_of_command("bench", subject, **ONCE, **options)
    assert [row[key] for row in own["rows"]] == [row[key] for row in expected["rows"]]
    assert own["rows"][0][key] > 0


# Each of the two runs has 64 gradients.
@pytest.mark.parametrize("good_calls", [75, 110])
def test_a_study_that_is_stopped_says_so(good_calls, tmp_path):
    calls, path = iter(range(1000)), tmp_path / "r.json"

    def gradient(x, indices):
        if next(calls) == good_calls:
            raise KeyboardInterrupt
        return LOGISTIC.gradient(x, indices)

    problem = LOGISTIC.problem(gradient=gradient)
    with pytest.raises(KeyboardInterrupt):
        rs.staleness(
            problem, algorithm="asgd", step_size=0.1, json=path, repeats=0, **RUNS
        )
    runs = json.loads(path.read_text())["runs"]
    assert len(runs) == 1 and "asgd at N = 4" in runs[0]["unfinished"]


@pytest.mark.filterwarnings("ignore:the study will take")
def test_a_budget_changes_no_run_on_the_virtual_clock(tmp_path):
    rows = LOGISTIC.write_libsvm(tmp_path / "rows")
    short, long = (
        rs.staleness(rows, algorithm="asgd", step_size=0.1, budget=budget, **RUNS)
        for budget in (NO_TIME, ALL_TIME)
    )
    for one, other in zip(short, long, strict=True):
        assert (one.parameters == other.parameters).all()
