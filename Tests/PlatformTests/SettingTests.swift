// Tests how errors name settings, and how a front end spells them.

import Platform
import Testing

@Suite struct SettingTests {
    private func keyword(_ setting: Setting) -> String { String(setting.name.map { $0 == "-" ? "_" : $0 }) }

    @Test func anErrorNamesItsSetting() {
        let error = InputError(at: .stepSize, found: "0", expected: "a positive number")
        #expect(error.setting == .stepSize)
        #expect(error.description == "--step-size: found 0, expected a positive number")
        #expect(InputError(at: "\(Setting.order) importance", "needs rows").setting == .order)
        #expect(InputError(at: "rows.csv:3", found: "x", expected: "a number").setting == nil)
    }

    @Test func aFrontEndSpellsEverySettingButLeavesTheUsersTextAlone() {
        let error = InputError(
            at: .l2, found: "\"a --step-size\" in my--file", expected: "0 (\(Setting.weightDecay) has no limit) -- or 1"
        )
        #expect(
            error.description(spelling: keyword)
                == "l2: found \"a --step-size\" in my--file, expected 0 (weight_decay has no limit) -- or 1")
    }
}
