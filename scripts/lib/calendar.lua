-- Converts between dates and counts of days since 1970-01-01, with Howard Hinnant's algorithms.
local calendar = {}

local floor = math.floor

---@param days integer
---@return integer year
---@return integer month
---@return integer day
function calendar.date(days)
  local z = days + 719468
  local era = floor(z / 146097)
  local doe = z - era * 146097
  local yoe = floor((doe - floor(doe / 1460) + floor(doe / 36524) - floor(doe / 146096)) / 365)
  local doy = doe - (365 * yoe + floor(yoe / 4) - floor(yoe / 100))
  local mp = floor((5 * doy + 2) / 153)
  local month = mp < 10 and mp + 3 or mp - 9
  return yoe + era * 400 + (month <= 2 and 1 or 0), month, doy - floor((153 * mp + 2) / 5) + 1
end

-- Returns the first day of a month. Month 13 is January of the next year.
---@param year integer
---@param month integer
---@return integer days
function calendar.first_day(year, month)
  if month <= 2 then
    year, month = year - 1, month + 12
  end
  local leap_days = floor(year / 4) - floor(year / 100) + floor(year / 400)
  return 365 * year + leap_days + floor((153 * (month - 3) + 2) / 5) - 719468
end

-- Returns the day that is some months after a day. A day that the later month lacks becomes its last.
---@param days integer
---@param months integer
---@return integer days
function calendar.add_months(days, months)
  local year, month, day = calendar.date(days)
  local count = 12 * year + month - 1 + months
  year, month = floor(count / 12), count % 12 + 1
  return math.min(calendar.first_day(year, month) + day, calendar.first_day(year, month + 1)) - 1
end

-- Returns the day of the week, where 0 is Sunday.
---@param days integer
---@return integer
function calendar.weekday(days)
  return (days + 4) % 7
end

return calendar
