import Reporting
import Testing

@Suite struct TextTableTests {
    @Test func `numbers are aligned right, text is aligned left, and no line ends in spaces`() {
        var table = TextTable([.text("algorithm"), .number("time", unit: "s"), .text("note")])
        table.append(["sgd", "12.5", ""])
        table.append(["hogwild", "3", "2 workers"])
        #expect(
            table.rendered() == """
                algorithm  time (s)  note
                ---------  --------  ---------
                sgd            12.5
                hogwild           3  2 workers

                """)
    }

    @Test func `control characters in a cell are escaped`() {
        var table = TextTable([.text("name"), .number("n")])
        table.append(["\u{1B}[1m\n", "1"])
        #expect(table.rendered().hasSuffix("\\x1b[1m\\x0a  1\n"))
    }

    @Test func `columns stay aligned if characters take no column or two`() {
        var table = TextTable([.text("name"), .number("n")])
        table.append(["Cafe\u{301}", "1"])
        table.append(["学習", "2"])
        table.append(["█▏", "3"])
        #expect(
            table.rendered() == """
                name  n
                ----  -
                Cafe\u{301}  1
                学習  2
                █▏    3

                """)
    }

    @Test func `a table that is too wide continues below, with its first column repeated`() {
        var table = TextTable([.text("algorithm"), .number("time"), .number("loss"), .text("ended")])
        table.append(["sgd", "12.5", "0.31", "completed"])
        #expect(
            table.rendered(width: 21) == """
                algorithm  time  loss
                ---------  ----  ----
                sgd        12.5  0.31

                algorithm  ended
                ---------  ---------
                sgd        completed

                """)
        #expect(table.rendered(width: 34) == table.rendered(width: nil))
        // If there is no room for two columns, the table still shows two at a time.
        #expect(table.rendered(width: 1).split(separator: "\n\n").count == 3)
    }

    @Test func `each block of a table repeats all columns that tell its rows apart`() {
        let columns: [TextTable.Column] = [.text("name"), .number("N"), .number("time"), .number("loss")]
        var table = TextTable(columns)
        var running = RunningTable(columns, width: 13)
        for cells in [["sgd", "1", "12.5", "0.31"], ["sgd", "2", "12.5", "0.32"], ["asgd", "1", "11.0", "0.33"]] {
            table.append(cells)
            _ = running.line(cells)
        }
        let rest = """

            name  N  loss
            ----  -  ----
            sgd   1  0.31
            sgd   2  0.32
            asgd  1  0.33

            """
        #expect(table.rendered(width: 13).hasSuffix(rest) && running.rest == rest)
    }

    @Test func `a table without rows is its header`() {
        #expect(TextTable([.text("a"), .number("b")]).rendered() == "a  b\n-  -\n")
    }
}
